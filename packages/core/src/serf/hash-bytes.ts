/**
 * A fast 32-bit hash that only this process uses. It takes four bytes per step, and each step is
 * reversible, so inputs of one length that differ within only one step never collide.
 */
export function hashBytes(bytes: Uint8Array, seed = 0): number {
  const { length } = bytes;
  let hash = mix(seed, length);
  let index = 0;
  for (; index + 4 <= length; index += 4) {
    const low = (bytes[index] as number) | ((bytes[index + 1] as number) << 8);
    const high = (bytes[index + 2] as number) | ((bytes[index + 3] as number) << 8);
    hash = mix(hash, low | (high << 16));
  }
  for (; index < length; index += 1) hash = mix(hash, bytes[index] as number);
  return hash;
}

/** Adds a 32-bit word to a hash. */
export function mix(hash: number, word: number): number {
  const product = Math.imul(hash ^ word, 0x9e3779b1);
  return product ^ (product >>> 15);
}
