import { createHash } from 'node:crypto';
import { setTimeout } from 'node:timers/promises';
import type { TestHandler } from '@tserf/agent/testing';
import type { RolloutKind, SpecOf } from '@tserf/rollout';
import { type Change, Operator, readProgress, requestsOf } from '@tserf/rollout/protocol';

type Update = SpecOf<'update'>;

const plan = { canary: 1, batch: '1', maxFailures: 0 };

/** Builds an unsigned spec in the form that a resource receives. */
export function testSpec(given: Pick<Update, 'resource' | 'version'> & Partial<Update>): Update {
  const common = { atMs: 1, to: {}, by: 'ada', rolloutKey: 'k'.repeat(43) };
  const fields = { ...common, type: 'update' as const, content: {}, plan, ...given };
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
