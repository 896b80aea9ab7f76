// Decides what to hide in an app's output. See docs/reference/secret-rules.md, "Masking".

/** @param isContinuation Whether the text may be the rest of a line that was split. */
export type Masker = (text: string, isContinuation?: boolean) => string;

/** Masking a shorter value would garble the output, and make the value easy to guess. */
const minMaskedLength = 4;

/** Longer secrets are searched for in pieces, which bounds the work at each end of a text. */
const pieceLength = 256;

/** A text that starts with this much of the end of a secret doesn't do so by chance. */
const telltaleLength = 16;

/** Docker, the journal and the agent's own buffers leave shorter texts whole. */
const uncutBytes = 16_000;

/**
 * Settings that are imported along with secrets, by the last word of their name and by their value.
 * Both must match, because `1234` and `test` are also passwords.
 */
const harmlessSettings: readonly (readonly [word: RegExp, value: RegExp])[] = [
  [/^(?!.*(PASS|PW|SECRET|KEY|TOKEN|PIN))/i, /^(true|false)$/i],
  [/^(PG)?PORT$/i, /^\d{1,5}$/],
  [/^(TIMEOUT|INTERVAL|TTL|LIFETIME|MS|SECONDS|SIZE|LIMIT|MAX|CONNECTIONS)$/i, /^\d+$/],
  [
    /^(ENV|ENVIRONMENT|MODE|STAGE)$/i,
    /^(prod|production|staging|development|test|local|release)$/i,
  ],
  [/^(LOG)?LEVEL$/i, /^(trace|debug|info|notice|warn|warning|error|critical|fatal)$/i],
  [/^((PG)?HOST|HOSTS|HOSTNAME|BIND|ADDRESS)$/i, /^(localhost|127\.0\.0\.1|0\.0\.0\.0)$/],
  [
    /^(DRIVER|CONNECTION|ADAPTER|STORE|CHANNEL|DISK|MAILER)$/i,
    /^(database|file|local|mysql|null|pgsql|postgresql|redis|smtp|sqlite|stack|stderr|sync)$/,
  ],
];

/**
 * Returns a function that replaces secrets with `***`. Call it before you shorten a text. It also
 * hides what is left of a secret at the ends of a text that a buffer may have cut.
 */
export function maskerOf(secrets: readonly (readonly [name: string, value: string])[]): Masker {
  // Output is processed line by line, and the journal strips whitespace from the end of each.
  const lines = secrets
    .filter(([name, value]) => !isHarmless(name, value))
    .flatMap(([, value]) => value.split(/[\r\n]/).map((line) => line.trim()));
  const pieces = new Set(lines.filter((line) => line.length >= minMaskedLength).flatMap(piecesOf));
  return (text, isContinuation = false) => {
    const isCut = mayBeCut(text);
    const leastAtStart = isCut || isContinuation ? 1 : telltaleLength;
    // Mark first and replace afterward, because secrets may overlap.
    const hidden = new Uint8Array(text.length);
    // A cut in the middle of a character leaves replacement characters.
    const start = /^\uFFFD{1,3}/.exec(text)?.[0].length ?? 0;
    const end = text.length - (text.endsWith('\uFFFD') ? 1 : 0);
    for (const piece of pieces) {
      for (let at = text.indexOf(piece); at !== -1; at = text.indexOf(piece, at + 1))
        hidden.fill(1, at, at + piece.length);
      if (!isCut && !piece.includes(text.slice(start, start + leastAtStart))) continue;
      for (let length = leastAtStart; length < piece.length; length += 1) {
        if (text.startsWith(piece.slice(-length), start)) hidden.fill(1, 0, start + length);
        if (isCut && text.endsWith(piece.slice(0, length), end)) hidden.fill(1, end - length);
      }
    }
    return withStars(text, hidden);
  };
}

/** Whether a text is long enough to have filled a buffer on its way here. */
export function mayBeCut(text: string): boolean {
  return Buffer.byteLength(text) >= uncutBytes;
}

function isHarmless(name: string, value: string): boolean {
  const lastWord = name.slice(name.lastIndexOf('_') + 1);
  return harmlessSettings.some(([words, values]) => words.test(lastWord) && values.test(value));
}

/** The last piece overlaps the one before it, so that it isn't short enough to match by chance. */
function piecesOf(line: string): string[] {
  const count = Math.ceil(line.length / pieceLength);
  return Array.from({ length: count }, (_, index) =>
    line.slice(0, (index + 1) * pieceLength).slice(-pieceLength),
  );
}

function withStars(text: string, hidden: Uint8Array): string {
  let result = '';
  let from = 0;
  for (let at = hidden.indexOf(1); at !== -1; at = hidden.indexOf(1, from)) {
    result += `${text.slice(from, at)}***`;
    from = hidden.indexOf(0, at);
    if (from === -1) return result;
  }
  return result + text.slice(from);
}
