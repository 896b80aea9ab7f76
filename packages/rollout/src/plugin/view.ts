import { nodeCount } from '../coordinator/plan.js';
import type { Engine } from '../engine/engine.js';
import type { ResourceState } from '../protocol/messages.js';
import type { Progress } from '../protocol/progress.js';
import type { Spec } from '../protocol/spec.js';
import type { View } from '../protocol/view.js';

type ResourceView = View['resources'][number];

/** An answer has limited room, and nodes mostly fail for the same reason. */
const limits = { outputs: 3, reasonCharacters: 500 };

/** What this node contributes to the dashboard of any agent. */
export async function viewOf(engine: Engine, kind: View['kind']): Promise<View> {
  const { resources: states = [] } = await engine.answer({ type: 'status' });
  const resources = engine.overview.map(
    async ({ resource, newest, progress }): Promise<ResourceView[]> => {
      const isForgotten = newest !== undefined && newest.content === undefined;
      if (isForgotten && (progress?.beganMs ?? 0) < newest.atMs) return [];
      const state = states.find((each) => each.resource === resource);
      const spec = newest && !isForgotten ? await specOf(newest, engine) : undefined;
      const rollout = progress && rolloutOf(progress);
      return [{ name: resource, here: state && hereOf(state), spec, rollout }];
    },
  );
  return {
    kind,
    resources: (await Promise.all(resources)).flat(),
    lastEnded: engine.history(0).at(-1)?.id,
  };
}

function hereOf({
  version,
  desired,
  isCurrent,
  phase,
  ...rest
}: ResourceState): ResourceView['here'] {
  if ((version ?? desired ?? phase) === undefined) return undefined;
  // During a rollout, the new version is not yet the desired one.
  const isFine = isCurrent || rest.coordinator !== undefined;
  const state = phase !== undefined ? 'changing' : isFine ? 'current' : 'behind';
  return { version, desired, state, problem: rest.problem };
}

/** `by` is only a claim; the signature proves who issued a spec. The dashboard polls, so each spec is verified once. */
const signers = new WeakMap<Spec, string>();

async function specOf(spec: Spec, { verifier }: Engine): Promise<ResourceView['spec']> {
  const { id, number, version, before, to, atMs } = spec;
  const by = signers.get(spec) ?? (await verifier.verify(spec)).signer ?? spec.by;
  signers.set(spec, by);
  return { id, number, version, previous: before?.version, to, by, at: atMs };
}

function rolloutOf({ spec, nodes, end, ...progress }: Progress): ResourceView['rollout'] {
  const { id, action, version, by, beganMs: at, coordinator, away } = progress;
  const withOutput = nodes.filter(({ output }) => output).slice(0, limits.outputs);
  return {
    id,
    action,
    version,
    by,
    at,
    coordinator,
    to: spec?.to,
    away: [...away],
    plan: spec && { ...spec.plan, batch: nodeCount(spec.plan.batch, nodes.length) },
    nodes: nodes.map((node) => ({
      ...node,
      reason: node.reason?.slice(0, limits.reasonCharacters),
      output: withOutput.includes(node) ? node.output : undefined,
    })),
    end: end && { ...end, at: progress.endedMs ?? at },
  };
}
