/**
 * A pattern that Go would reject. The message uses Go's wording: `error parsing regexp: missing
 * closing ]: …`.
 */
export class GoRegexError extends Error {
  override readonly name = 'GoRegexError';
}
