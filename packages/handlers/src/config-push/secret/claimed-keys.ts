import { type HandlerContext, memberSelector } from '@tserf/agent/plugin';
import type { Spec } from '@tserf/rollout';
import { type ClaimedKeys, protocol } from '../protocol.js';

/** A member may have to sign its key first. */
const timeoutMs = 10_000;

/** Asks the live members that `to` selects for their keys. */
export async function askForKeys(
  context: HandlerContext,
  path: string,
  to: Spec['to'],
): Promise<ClaimedKeys> {
  const isSelected = await memberSelector(to);
  const nodes = context
    .members()
    .filter((member) => member.status === 'alive' && isSelected(member))
    .map(({ name }) => name);
  const claims: ClaimedKeys['claims'] = [];
  for await (const reply of context.ask(protocol.queries.claim, { path }, { nodes, timeoutMs }))
    if (reply.status === 'ok' && reply.output !== null)
      claims.push({ node: reply.from, ...reply.output });
  return { cluster: context.operators?.policy.trustDomain ?? '', claims };
}
