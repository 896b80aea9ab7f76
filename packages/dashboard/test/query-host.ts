import { testMember } from '@tserf/agent/testing';
import type { QueryHost } from '../src/server/view/survey.js';

/**
 * Creates an agent whose members send these replies. An undefined reply is never sent, and `db`
 * never replies.
 */
export function hostWith(
  names: readonly string[],
  reply: (query: string, from: string, input: { ids?: string[] }) => unknown,
): QueryHost {
  async function* ask(query: { name: string }, input: object, { nodes = names } = {}) {
    for (const from of nodes) {
      const output = reply(query.name, from, input);
      if (output !== undefined) yield { from, status: 'ok', output };
    }
  }
  return {
    leaving: new AbortController().signal,
    log: () => {},
    members: () => [...names, 'db'].map((name) => testMember({ name })),
    ask: ask as QueryHost['ask'],
  };
}
