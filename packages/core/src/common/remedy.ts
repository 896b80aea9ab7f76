import { errorText } from './error-text.js';

/** Attaches a hint on how to fix an error. Use `remedyOf` to read it. */
export function withRemedy<E extends Error>(error: E, remedy: string | undefined): E {
  return remedy === undefined ? error : Object.assign(error, { remedy });
}

/** The remedy of an error or of the nearest cause that has one. */
export function remedyOf(error: unknown): string | undefined {
  for (let next = error; next instanceof Error; next = next.cause) {
    if ('remedy' in next && typeof next.remedy === 'string') return next.remedy;
  }
  return undefined;
}

/** The message of an error, followed by its remedy in parentheses. */
export function textWithRemedy(error: unknown): string {
  const remedy = remedyOf(error);
  return remedy === undefined ? errorText(error) : `${errorText(error)} (${remedy})`;
}
