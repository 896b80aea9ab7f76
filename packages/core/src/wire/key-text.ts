/** The key isn't valid padded base64. The message matches Serf's. */
export class KeyTextError extends Error {
  override readonly name = 'KeyTextError';
}

/** The hint shown for an invalid key. */
export const keyRemedy =
  'a key must be 16, 24 or 32 bytes in base64; generate one with "tserf keygen"';

/**
 * Decodes an encryption key from standard padded base64, ignoring line breaks. It validates the
 * input, because Node.js accepts any string and would turn a typo into a different key. The keyring
 * checks the length.
 *
 * @throws {KeyTextError} If the text isn't valid base64.
 */
export function decodeKeyText(text: string): Uint8Array {
  const bad = firstBadByte(text);
  if (bad !== undefined) throw new KeyTextError(`illegal base64 data at input byte ${bad}`);
  return new Uint8Array(Buffer.from(text, 'base64'));
}

export function encodeKeyText(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.length).toString('base64');
}

const isLineBreak = (character: string | undefined): boolean =>
  character === '\n' || character === '\r';

/**
 * The index of the first character that is not valid base64, or the start of an incomplete last
 * group.
 */
function firstBadByte(text: string): number | undefined {
  let inGroup = 0;
  for (let index = 0; index < text.length; index += 1) {
    const character = text[index];
    if (isLineBreak(character)) continue;
    if (character === '=') return inGroup < 2 ? index : badPadding(text, index, 4 - inGroup);
    if (!/[A-Za-z0-9+/]/.test(character ?? '')) return index;
    inGroup = (inGroup + 1) % 4;
  }
  return inGroup === 0 ? undefined : text.length - inGroup;
}

function badPadding(text: string, start: number, expected: number): number | undefined {
  let padding = 0;
  for (let index = start; index < text.length; index += 1) {
    const character = text[index];
    if (isLineBreak(character)) continue;
    if (padding === expected) return index;
    if (character !== '=') return index;
    padding += 1;
  }
  return padding === expected ? undefined : text.length;
}
