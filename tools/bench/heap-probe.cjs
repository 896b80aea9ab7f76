// Preloaded into an agent with `--expose-gc`. On SIGWINCH, each thread runs a garbage collection
// and prints its heap usage.
const { writeSync } = require('node:fs');
const { BroadcastChannel, isMainThread, threadId } = require('node:worker_threads');

function report(/** @type {number} */ probe) {
  globalThis.gc?.();
  const { heapUsed, external } = process.memoryUsage();
  writeSync(2, `probe ${probe}, thread ${threadId}: ${heapUsed + external} bytes\n`);
}

const channel = new BroadcastChannel('heap-probe');
channel.onmessage = (event) => report(/** @type {MessageEvent} */ (event).data);
channel.unref();

if (isMainThread) {
  let probe = 0;
  process.on('SIGWINCH', () => {
    probe += 1;
    channel.postMessage(probe);
    report(probe);
  });
}
