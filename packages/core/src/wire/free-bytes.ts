import { MessageChannel } from 'node:worker_threads';

/** Fewer bytes are not worth the call, and often share their buffer with others. */
const leastBytes = 16 * 1_024;

/** What is moved to a closed port is freed. `ArrayBuffer.transfer(0)` can replace it when Node.js 20 is no longer supported. */
let closed: MessageChannel | undefined;

/** The buffer of large bytes that fill most of it, as a transfer list for `postMessage`. Otherwise the list is empty. */
export function largeBuffer(bytes: Uint8Array | undefined): ArrayBuffer[] {
  if (bytes === undefined || bytes.length < leastBytes) return [];
  return 2 * bytes.length > bytes.buffer.byteLength ? [bytes.buffer as ArrayBuffer] : [];
}

/**
 * Frees the memory of large bytes now. The caller must own their whole buffer, because all views of it become empty.
 *
 * V8 lets at least 32 MB of unused buffers pile up in each thread, and then often collects the whole heap. While a file passes through
 * an agent, that takes more time than encrypting and hashing the file.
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
