// A command asks the app's nodes whether the spec that it builds on is the newest, because the agent
// that proposed the spec could have picked an old one. That agent also relays the answers, but it
// cannot read the tokens. See docs/reference/secret-rules.md, "How it works".
//
//   command                                                 node
//     | -- the spec, and two tokens encrypted for the node --> |
//     | <-- the token for "current" or for "behind" ---------- |

import { randomBytes } from 'node:crypto';
import type { InputOf } from '@tserf/agent/plugin';
import { decryptSecret, encryptSecret } from '../../shared/secrets/encryption.js';
import type { NodeKey } from '../../shared/secrets/node-key.js';
import type { secretsProtocol } from './protocol.js';

type Request = InputOf<typeof secretsProtocol.queries.confirmSecrets>;

type Question = Omit<Request, 'challenge'>;

/** A node has the same spec, has an older one or none, or has not vouched for either. */
export type Confirmation = 'current' | 'behind' | 'denied';

/** Returns a request for the node with this key, and a function that interprets its answer. */
export async function createChallenge(question: Question, key: string) {
  const current = randomBytes(16).toString('hex');
  const behind = randomBytes(16).toString('hex');
  const { bytes } = await encryptSecret(labelOf(question), Buffer.from(`${current} ${behind}`), [
    key,
  ]);
  return {
    request: { ...question, challenge: Buffer.from(bytes).toString('base64') },
    interpret(answer: string | null): Confirmation {
      if (answer === current) return 'current';
      return answer === behind ? 'behind' : 'denied';
    },
  };
}

/**
 * @param own The newest committed spec that this node knows.
 * @throws {Error} If the challenge was made for another node or question.
 */
export async function answerChallenge(
  request: Request,
  own: Question['base'],
  { identity }: NodeKey,
): Promise<string | null> {
  const { base, challenge } = request;
  const tokens = await decryptSecret(labelOf(request), Buffer.from(challenge, 'base64'), identity);
  const [current = null, behind = null] = Buffer.from(tokens).toString().split(' ');
  if (own?.id === base?.id) return current;
  return (own?.atMs ?? 0) < (base?.atMs ?? 0) ? behind : null;
}

/** No value, file or file key has such a label, so a node cannot be made to decrypt one of those. */
function labelOf({ app, base }: Question): string {
  return `a confirmation of ${JSON.stringify([app, base?.id, base?.atMs])}`;
}
