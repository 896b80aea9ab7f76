import { createHash } from 'node:crypto';
import { setTimeout } from 'node:timers/promises';
import type { TestHandler } from '@tserf/agent/testing';
import type { RolloutKind, Spec } from '@tserf/rollout';
import { type Change, Operator, readProgress, requestsOf } from '@tserf/rollout/protocol';

const plan = { canary: 1, batch: '1', maxFailures: 0 };

/** Builds an unsigned spec in the form that a resource receives. */
export function testSpec(given: Pick<Spec, 'resource' | 'version'> & Partial<Spec>): Spec {
  const fields = { atMs: 1, to: {}, by: 'ada', plan, rolloutKey: 'k'.repeat(43), ...given };
  const command = JSON.stringify(fields);
  const id = createHash('sha1').update(command).digest('hex');
  return { id, envelope: { spec: { command } }, ...fields };
}

/** Rolls out a change on a plugin that accepts unsigned commands. Resolves to its outcome. */
export async function rollOut(
  handler: Pick<TestHandler, 'call'>,
  { protocol }: RolloutKind,
  change: Change,
) {
  const requests = requestsOf(protocol, (request, input) => handler.call(request, input));
  const rollout = await new Operator({ requests, by: 'ada' }).submit(change, plan, { waits: true });
  for (;;) {
    const progress = await readProgress(requests, rollout);
    if (progress?.end !== undefined) return progress.end;
    await setTimeout(20);
  }
}
