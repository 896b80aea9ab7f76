import type { RolloutReport } from '@tserf/agent/plugin';
import { nodeCount } from '../coordinator/plan.js';
import type { Progress } from '../coordinator/rollout.js';
import type { Rollouts } from '../engine/engine.js';
import type { ItemState } from '../protocol/messages.js';
import type { Order } from '../protocol/spec.js';

type Item = RolloutReport['items'][number];

/** An answer has limited room, and nodes mostly fail for the same reason. */
const limits = { outputs: 3, reasonCharacters: 500 };

/** What this node contributes to the dashboard of any agent. */
export async function viewOf(rollouts: Rollouts): Promise<RolloutReport> {
  const { items: states = [] } = await rollouts.answer({ type: 'status' });
  const { history } = await rollouts.answer({ type: 'history', sinceMs: 0 });
  const items = rollouts.overview.map(async ({ resource, newest, progress }): Promise<Item[]> => {
    const isForgotten = newest !== undefined && newest.content === undefined;
    if (isForgotten && (progress?.beganMs ?? 0) < newest.atMs) return [];
    const state = states.find((each) => each.resource === resource);
    const order = newest && !isForgotten ? await orderOf(newest, rollouts) : undefined;
    const rollout = progress && rolloutOf(progress);
    return [{ name: resource, here: state && hereOf(state), spec: order, rollout }];
  });
  return { items: (await Promise.all(items)).flat(), lastEnded: history?.at(-1)?.id };
}

function hereOf({ version, desired, isCurrent, phase, ...rest }: ItemState): Item['here'] {
  if ((version ?? desired ?? phase) === undefined) return undefined;
  // During a rollout, the new version is not yet the wanted one.
  const isFine = isCurrent || rest.coordinator !== undefined;
  const state = phase !== undefined ? 'changing' : isFine ? 'current' : 'behind';
  return { version, desired, state, problem: rest.problem };
}

/** An order says itself who gave it, but its signature proves it. The dashboard asks often, so each order is checked once. */
const signers = new WeakMap<Order, string>();

async function orderOf(order: Order, { guard }: Rollouts): Promise<Item['spec']> {
  const { id, number, version, before, to, atMs } = order;
  const by = signers.get(order) ?? (await guard.verify(order)).signer ?? order.by;
  signers.set(order, by);
  return { id, number, version, previous: before?.version, to, by, at: atMs };
}

function rolloutOf({ order, nodes, end, ...progress }: Progress): Item['rollout'] {
  const { id, action, version, by, beganMs: at, coordinator, away } = progress;
  const withOutput = nodes.filter(({ output }) => output).slice(0, limits.outputs);
  return {
    id,
    action,
    version,
    by,
    at,
    coordinator,
    to: order?.to,
    away: [...away],
    plan: order && { ...order.plan, batch: nodeCount(order.plan.batch, nodes.length) },
    nodes: nodes.map((node) => ({
      ...node,
      reason: node.reason?.slice(0, limits.reasonCharacters),
      output: withOutput.includes(node) ? node.output : undefined,
    })),
    end: end && { ...end, at: progress.endedMs ?? at },
  };
}
