import { MessageChannel } from 'node:worker_threads';

/** Smaller arrays aren't worth freeing, and often share their buffer with others. */
const minBytes = 16 * 1_024;

/**
 * Buffers transferred to a closed port are freed. Replace this with `ArrayBuffer.transfer(0)` once
 * Node.js 20 support is dropped.
 */
let closed: MessageChannel | undefined;

/**
 * Returns a transfer list for `postMessage`. It contains the underlying buffer if `bytes` is at
 * least 16 KiB and fills more than half of it, and is empty otherwise.
 */
export function largeBuffer(bytes: Uint8Array | undefined): ArrayBuffer[] {
  if (bytes === undefined || bytes.length < minBytes) return [];
  return 2 * bytes.length > bytes.buffer.byteLength ? [bytes.buffer as ArrayBuffer] : [];
}

/**
 * Frees the memory of a large byte array immediately. Arrays below 16 KiB are left alone. The
 * caller must own the whole underlying buffer, because all views of it become empty.
 *
 * V8 lets at least 32 MB of unused buffers accumulate per thread and then often runs a full garbage
 * collection. When a file streams through an agent, that takes longer than encrypting and hashing
 * it.
 */
export function freeBytes(bytes: Uint8Array | undefined): void {
  const buffers = largeBuffer(bytes);
  if (buffers.length === 0) return;
  if (closed === undefined) {
    closed = new MessageChannel();
    closed.port1.close();
  }
  closed.port1.postMessage(undefined, buffers);
}
