const waiting: (() => void)[] = [];
const channel = new MessageChannel();
channel.port1.onmessage = () => waiting.shift()?.();

/**
 * Runs `work` in a separate task, so that the browser can paint first. A timer would add a few
 * milliseconds of delay.
 */
export function inNextTask(work: () => void): void {
  waiting.push(work);
  channel.port2.postMessage(undefined);
}
