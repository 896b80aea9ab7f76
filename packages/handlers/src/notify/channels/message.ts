/** A rendered message. */
export interface Message {
  /** One line. */
  readonly title: string;
  readonly text: string;
}

/** A service's constraints on message text. */
export interface Form {
  /** Maximum length in bytes. */
  readonly limit?: number | undefined;
  /** Escapes characters that the service would interpret as markup. */
  readonly plain?: ((text: string) => string) | undefined;
}

/** Space reserved for the final "and N more" line. */
const moreBytes = 20;

/** Joins as many lines as fit in `limit` bytes, and counts the rest. */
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
  if (text.length <= length) return text;
  // Half of a surrogate pair would make the message invalid Unicode.
  return `${text.slice(0, length).replace(/\p{Surrogate}$/u, '')}…`;
}
