/**
 * Returns the mode for a file that has none, such as one from Windows. Scripts and Linux executables
 * are recognized by their first bytes.
 */
export function guessMode(start: Uint8Array): number {
  const text = String.fromCharCode(...start.subarray(0, 4));
  return text.startsWith('#!') || text === '\x7fELF' ? 0o755 : 0o644;
}
