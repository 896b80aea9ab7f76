import { conflict, type Problems } from '../config/config-error.js';
import type { AccessSettings } from './settings.js';

/**
 * Rejects duplicate tokens, because only the first entry would take effect. Duplicate names are
 * allowed so that a token can be rotated.
 */
export function* accessProblems({ tokens = [] }: AccessSettings): Problems {
  for (const [index, token] of tokens.entries()) {
    const firstIndex = tokens.findIndex(({ sha256 }) => sha256 === token.sha256);
    if (firstIndex === index) continue;
    const reason = `has the same hash as the token '${tokens[firstIndex]?.name}' (generate a separate token with "tserf token new")`;
    yield conflict(
      ['tokens', String(index)],
      ['tokens', String(firstIndex)],
      `'tokens[${index}]': ${reason}`,
    );
  }
}
