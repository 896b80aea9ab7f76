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
  /** The name of the cluster, which begins the first line. */
  readonly cluster?: string | undefined;
}

/** Space reserved for the final "and N more" line. */
const moreBytes = 20;

/** A line is not cut shorter than this to make room for others. */
const leastLineBytes = 200;

/** Joins as many lines as fit in `limit` bytes, and counts the rest. Long lines share the room. */
export function messageOf(
  given: readonly string[],
  { limit = Number.POSITIVE_INFINITY, plain = (text) => text, cluster }: Form = {},
): Message {
  const lines = given.map((line, index) =>
    cluster && index === 0 ? `[${cluster}] ${line}` : line,
  );
  let left = limit - moreBytes;
  const lineBytes = shareOf(
    lines.map((line) => Buffer.byteLength(plain(line)) + 1),
    left,
  );
  const shown = lines
    .map((line) => fitted(line, Math.max(lineBytes, leastLineBytes) - 1, plain))
    .filter((line) => {
      left -= Buffer.byteLength(line) + 1;
      return left >= 0;
    });
  const [first = ''] = lines;
  const more = (count: number) => (count > 0 ? [`and ${count} more`] : []);
  return {
    title: [cut(first, 200), ...more(lines.length - 1)].join(' '),
    text: [...shown, ...more(lines.length - shown.length)].join('\n'),
  };
}

/** Returns the size to which the larger items must be cut, so that all fit in `room`. */
function shareOf(sizes: readonly number[], room: number): number {
  let left = room;
  for (const [index, size] of sizes.toSorted((one, other) => one - other).entries()) {
    const share = Math.floor(left / (sizes.length - index));
    if (size > share) return share;
    left -= size;
  }
  return room;
}

/** Escapes a line, and cuts it between two characters if it exceeds the limit. */
function fitted(line: string, limitBytes: number, plain: (text: string) => string): string {
  if (Buffer.byteLength(plain(line)) <= limitBytes) return plain(line);
  let left = limitBytes - Buffer.byteLength('…');
  const kept = Array.from(line, plain).filter((character) => {
    left -= Buffer.byteLength(character);
    return left >= 0;
  });
  return `${kept.join('')}…`;
}

function cut(text: string, length: number): string {
  if (text.length <= length) return text;
  // Half of a surrogate pair would make the message invalid Unicode.
  return `${text.slice(0, length).replace(/\p{Surrogate}$/u, '')}…`;
}
