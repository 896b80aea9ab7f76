const waiting: (() => void)[] = [];
const channel = new MessageChannel();
channel.port1.onmessage = () => waiting.shift()?.();

/** Runs `work` in a task of its own, so that the browser can draw before it. A timer would take some milliseconds longer. */
export function inNextTask(work: () => void): void {
  waiting.push(work);
  channel.port2.postMessage(undefined);
}
