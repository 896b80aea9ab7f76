const shortForms: ReadonlyMap<string, string> = new Map([
  ['\t', '\\t'],
  ['\n', '\\n'],
  ['\r', '\\r'],
]);

/**
 * Escapes control characters, line separators and bidirectional controls, so that a name from the
 * network can't inject log lines or impersonate another name.
 */
export function printable(text: string): string {
  if (/^[ -~]*$/.test(text)) return text; // fast path for printable ASCII
  return text.replace(
    /[\p{Cc}\p{Zl}\p{Zp}\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]/gu,
    (character) => shortForms.get(character) ?? hexEscape(character.codePointAt(0) ?? 0),
  );
}

function hexEscape(code: number): string {
  const hex = code.toString(16);
  return code < 256 ? `\\x${hex.padStart(2, '0')}` : `\\u${hex.padStart(4, '0')}`;
}
