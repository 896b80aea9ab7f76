import { Buffer, isUtf8 } from 'node:buffer';

/**
 * Decodes UTF-8 as Go does: every invalid byte becomes one U+FFFD (protocol/command-line §5.2).
 * Node's decoders emit only one for a truncated multibyte sequence.
 */
export function goText(bytes: Uint8Array): string {
  const whole = Buffer.from(bytes);
  if (isUtf8(whole)) return whole.toString();
  let text = '';
  for (let at = 0; at < whole.length;) {
    const length = [1, 2, 3, 4].find((each) => isUtf8(whole.subarray(at, at + each)));
    text += length === undefined ? '\ufffd' : whole.toString('utf8', at, at + length);
    at += length ?? 1;
  }
  return text;
}
