/*
 * How a message quotes the output of a failed command, and how the quotation is removed again:
 *
 *   NAME failed (FAILURE): OUTPUT
 *   FAILURE: OUTPUT
 *
 * Other messages embed these, and earlier versions have stored them, so the forms must not change.
 */

/** Limits the output quoted in an error message, which is logged as a single line. */
const quotedCharacters = 1_000;

/** Returns the text to append to a failure, which is empty if there was no output. */
export function quotedOutput(output: string): string {
  const lines = output.split(/\r?\n/).filter((line) => line.trim() !== '');
  return lines.length === 0 ? '' : `: ${lines.join('; ').slice(-quotedCharacters)}`;
}

/** The failures that have the short form. Advice may follow, after a semicolon. */
const commonFailure = /exit status \d+|signal: [\w /]{1,40}|timed out after [\w.µ]{1,40}|\baborted/;

/**
 * Matches up to the start of a quotation. If the middle of a message was cut out, what follows the
 * ellipsis may be output as well. The bounds keep a hostile member's text cheap to search.
 */
const beforeOutput = new RegExp(
  [
    String.raw` failed \(.{0,500}?(?:\)(?=: )|…)`,
    `(?:${commonFailure.source})(?:(?=: )|; .{0,500}?(?:(?=: )|…))`,
  ].join('|'),
  's',
);

/** Returns the short form, or a long one without a name if the short one could not be recognized. */
export function failureWithOutput(failure: string, output: string): string {
  const quotation = quotedOutput(output);
  const isShort = quotation === '' || beforeOutput.test(`${failure}: `);
  return isShort ? `${failure}${quotation}` : `it failed (${failure})${quotation}`;
}

/**
 * Replaces the first quotation with `notice`, along with the rest of the message, because output
 * can imitate any end.
 */
export function withoutQuotedOutput(message: string, notice: string): string {
  const match = beforeOutput.exec(message);
  if (match === null) return message;
  const end = match.index + match[0].length;
  // The result must not be longer than the original, or it could exceed the limit of its field.
  const redacted = `${message.slice(0, end)} ${notice}`;
  return redacted.slice(0, Math.max(message.length, shortestLimit));
}

/** No field that holds the reason for a failure has a lower limit. */
const shortestLimit = 200;
