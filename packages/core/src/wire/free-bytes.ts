/** Smaller arrays aren't worth freeing, and often share their buffer with others. */
const minBytes = 16 * 1_024;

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
  for (const buffer of largeBuffer(bytes)) buffer.transfer(0);
}
