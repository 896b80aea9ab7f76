/** What is sent. */
export interface Message {
  /** One line. */
  readonly title: string;
  readonly text: string;
}

/** What a service accepts as text. */
export interface Form {
  /** Maximum length in bytes. */
  readonly limit?: number | undefined;
  /** Escapes the characters that the service would read as markup. */
  readonly plain?: ((text: string) => string) | undefined;
}

/** Room for the last line. */
const moreBytes = 20;

/** Joins as many lines as fit into `limit` bytes, and counts the rest. */
export function messageOf(
  lines: readonly string[],
  { limit = Number.POSITIVE_INFINITY, plain = (text) => text }: Form = {},
): Message {
  let left = limit - moreBytes;
  const shown = lines.map(plain).filter((line) => {
    left -= Buffer.byteLength(line) + 1;
    return left >= 0;
  });
  const [first = ''] = lines;
  if (shown.length === 0) shown.push(plain(cut(first, 100)));
  const more = (count: number) => (count > 0 ? [`and ${count} more`] : []);
  return {
    title: [cut(first, 200), ...more(lines.length - 1)].join(' '),
    text: [...shown, ...more(lines.length - shown.length)].join('\n'),
  };
}

function cut(text: string, length: number): string {
  return text.length <= length ? text : `${text.slice(0, length)}…`;
}
