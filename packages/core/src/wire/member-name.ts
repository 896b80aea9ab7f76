/**
 * The maximum accepted length of a member name. Some agents exceed Serf's own limit of 128 bytes
 * (protocol/wire §12).
 */
export const maxNameBytes = 512;

/**
 * Returns a short reason why `name` isn't a valid member name, or `undefined` (protocol/membership
 * M25). Tabs and line feeds occur in real names, but other control characters indicate random
 * bytes.
 */
export function memberNameProblem(name: string): string | undefined {
  if (name === '') return 'empty';
  let bytes = 0;
  for (let index = 0; index < name.length; index += 1) {
    const unit = name.charCodeAt(index);
    if (isControl(unit)) return 'control character';
    if (unit >= 0xd800 && unit < 0xe000) {
      const point = name.codePointAt(index) as number;
      if (point < 0x1_0000) return 'not valid Unicode';
      index += 1;
      bytes += 4;
    } else bytes += unit < 0x80 ? 1 : unit < 0x800 ? 2 : 3;
  }
  return bytes > maxNameBytes ? 'too long' : undefined;
}

function isControl(unit: number): boolean {
  if (unit === 0x09 || unit === 0x0a) return false;
  return unit < 0x20 || (unit >= 0x7f && unit < 0xa0);
}
