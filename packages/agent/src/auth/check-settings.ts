import { badValue, type Problems } from '../config/config-error.js';
import type { AccessSettings } from './settings.js';

/** Of two entries for one token, only the first would count. Equal names are allowed, for replacing a token. */
export function* accessProblems({ tokens = [] }: AccessSettings): Problems {
  for (const [index, token] of tokens.entries()) {
    const first = tokens.find(({ sha256 }) => sha256 === token.sha256);
    if (first === token) continue;
    const reason = `the same token as '${first?.name}' (make another with "tserf token new")`;
    yield badValue(['tokens', String(index)], `'tokens[${index}]': ${reason}`);
  }
}
