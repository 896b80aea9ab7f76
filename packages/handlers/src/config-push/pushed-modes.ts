import { isDeepStrictEqual } from 'node:util';
import { askMembers, type HandlerContext, outputsOf } from '@tserf/agent/plugin';
import type { Rollouts, VersionSpec } from '@tserf/rollout';
import { fileContentSchema, requestedMode } from './file-content.js';
import { kind, type ModesSurvey, type PushedModes, protocol } from './protocol.js';

type Push = Pick<VersionSpec, 'resource' | 'to'>;
type Source = Pick<Rollouts, 'specs' | 'files' | 'desired'>;

const timeoutMs = 3_000;

/**
 * Finds out which modes a resource's files were last pushed with. Only the targets of that push and its
 * coordinator have its manifest, so this agent may have to ask them.
 */
export async function findPushedModes(
  context: HandlerContext,
  rollouts: Source,
  push: Push,
): Promise<ModesSurvey> {
  const own = await ownPushedModes(rollouts, push);
  if (own?.files !== undefined) return { last: own, hasOlderNodes: false };
  // An agent that has just joined doesn't know yet which plugins the others have.
  const lacking = new Set(
    (await context.inventory())
      .filter(({ plugins }) => plugins?.includes(kind.plugin) === false)
      .map(({ name }) => name),
  );
  const names = context
    .members()
    .filter(({ name, status }) => status === 'alive' && !lacking.has(name))
    .map(({ name }) => name);
  const ask = (nodes: readonly string[]) =>
    context.ask(protocol.queries.pushedModes, push, { nodes, timeoutMs });
  const asked = await askMembers(names, ask, { tries: 2 });
  const known = [own, ...outputsOf(asked).outputs.values()].filter((each) => each !== null);
  // A member that has missed the last push has the modes of an earlier one.
  const lastMs = Math.max(...known.map(({ atMs }) => atMs));
  const newest = known.filter(({ atMs }) => atMs === lastMs);
  return {
    last: newest.find(({ files }) => files !== undefined) ?? newest[0] ?? null,
    hasOlderNodes: [...asked.replies.values()].some(
      (reply) => reply.status === 'error' && reply.code === 'INCOMPATIBLE',
    ),
  };
}

/** Goes by the last push to the same targets that has succeeded, or else by the last one to any. */
export async function ownPushedModes(
  rollouts: Source,
  { resource, to }: Push,
): Promise<PushedModes> {
  const desired = rollouts.desired(resource);
  const forgottenAtMs = desired?.type === 'forget' ? desired.atMs : undefined;
  const committed = rollouts
    .specs()
    .filter((spec) => spec.resource === resource && spec.envelope.commit !== undefined)
    .filter(({ atMs }) => forgottenAtMs === undefined || atMs > forgottenAtMs)
    .sort((one, other) => other.atMs - one.atMs);
  const spec =
    committed.find((each) => isDeepStrictEqual({ ...each.to }, { ...to })) ?? committed[0];
  if (spec === undefined)
    return forgottenAtMs === undefined ? null : { atMs: forgottenAtMs, files: [] };
  const { atMs } = spec;
  const content = fileContentSchema.safeParse(spec.content).data;
  // The originals have been restored, so each file's next push is its first.
  if (content === undefined) return { atMs, files: [] };
  const entries = await rollouts
    .files(content.manifest)
    .read()
    .catch(() => undefined);
  const files = entries?.flatMap((entry) =>
    entry.type === 'file' ? { name: entry.path, mode: requestedMode(content) ?? entry.mode } : [],
  );
  return { atMs, files };
}
