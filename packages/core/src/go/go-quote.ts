const shortForms: ReadonlyMap<string, string> = new Map([
  ['"', '\\"'],
  ['\\', '\\\\'],
  ['\x07', '\\a'],
  ['\b', '\\b'],
  ['\f', '\\f'],
  ['\n', '\\n'],
  ['\r', '\\r'],
  ['\t', '\\t'],
  ['\v', '\\v'],
]);

const strict = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** Precomputed escapes for ASCII. Every payload is quoted for the log, and most are pure ASCII. */
const ascii: readonly string[] = Array.from({ length: 0x80 }, (_, code) =>
  goEscape(String.fromCharCode(code)),
);

/**
 * Quotes a string or bytes like Go's `%q`, which makes them safe for logs and terminals:
 * `"no\"such"`, `"\x1b[31m"`. Invalid UTF-8 bytes are shown as `\xff`.
 */
export function goQuote(given: Uint8Array | string): string {
  const bytes = typeof given === 'string' ? Buffer.from(given) : given;
  let quoted = '"';
  for (let at = 0; at < bytes.length;) {
    const lead = bytes[at] ?? 0;
    const character = lead < 0x80 ? undefined : characterAt(bytes, at, lead);
    if (character === undefined) {
      quoted += ascii[lead] ?? `\\x${hex(lead, 2)}`;
      at += 1;
    } else {
      quoted += goEscape(character);
      at += Buffer.byteLength(character);
    }
  }
  return `${quoted}"`;
}

/** Decodes the character at offset `at`. Returns `undefined` if the bytes are not valid UTF-8. */
function characterAt(bytes: Uint8Array, at: number, lead: number): string | undefined {
  const length = lead < 0xc2 || lead > 0xf4 ? 1 : lead < 0xe0 ? 2 : lead < 0xf0 ? 3 : 4;
  // These checks catch most binary data, and are faster than an exception per byte.
  if (length === 1) return undefined;
  for (let next = at + 1; next < at + length; next += 1) {
    if (((bytes[next] ?? 0) & 0xc0) !== 0x80) return undefined;
  }
  try {
    return strict.decode(bytes.subarray(at, at + length));
  } catch {
    // An overlong encoding, a surrogate, or a code point above U+10FFFF.
    return undefined;
  }
}

/** Escapes one character as Go does in a quoted string. */
export function goEscape(character: string): string {
  const short = shortForms.get(character);
  if (short !== undefined) return short;
  const code = character.codePointAt(0) ?? 0;
  if (code < 0x80) return code >= 0x20 && code < 0x7f ? character : `\\x${hex(code, 2)}`;
  if (isPrintable(character)) return character;
  return code < 0x10000 ? `\\u${hex(code, 4)}` : `\\U${hex(code, 8)}`;
}

/**
 * Whether Go prints the character unescaped, as it does for letters, marks, numbers, punctuation
 * and symbols.
 */
function isPrintable(character: string): boolean {
  return /^[\p{L}\p{M}\p{N}\p{P}\p{S}]$/u.test(character);
}

function hex(value: number, digits: number): string {
  return value.toString(16).padStart(digits, '0');
}
