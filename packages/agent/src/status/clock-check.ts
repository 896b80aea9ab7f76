import { type Asker, defineProtocol } from '@tserf/client';
import { plural, shortList } from '@tserf/core/internal';
import { z } from 'zod';
import { agentPlugin } from '../node/declared-queries.js';

/** Returns a member's wall clock, in milliseconds since the epoch. */
export const clockQuery = defineProtocol({
  plugin: agentPlugin,
  queries: {
    clock: { permission: 'member', input: z.object({}), output: z.int() },
  },
}).queries.clock;

/** Signed commands and schedules tolerate this much. */
const toleranceMs = 60_000;

/** The number of peers that are asked once there is a disagreement. */
const witnessLimit = 6;

const timeoutMs = 5_000;

interface Reading {
  readonly node: string;
  /** How far this node's clock is ahead of that node's. */
  readonly aheadMs: number;
}

/**
 * Compares this node's clock with that of a random peer, and with several if there is any doubt.
 * Resolves to the new warning.
 *
 * @param peers In a stable order, so that the verdict is stable too.
 */
export async function checkClock(
  ask: Asker['ask'],
  peers: readonly string[],
  warning: string | undefined,
): Promise<string | undefined> {
  const peer = peers[Math.floor(Math.random() * peers.length)];
  if (peer === undefined) return undefined;
  if (warning === undefined && verdictOf(await readClocks(ask, [peer])) === undefined)
    return undefined;
  const readings = await readClocks(ask, peers.slice(0, witnessLimit));
  return readings.length === 0 ? warning : verdictOf(readings);
}

async function readClocks(ask: Asker['ask'], nodes: readonly string[]): Promise<Reading[]> {
  const readings: Reading[] = [];
  const askedMs = performance.now();
  // A reply that waited for this thread would look like a slow clock.
  for await (const reply of ask(clockQuery, {}, { nodes, timeoutMs }))
    if (reply.status === 'ok' && performance.now() - askedMs <= timeoutMs)
      readings.push({ node: reply.from, aheadMs: Date.now() - reply.output });
  return readings.sort((one, other) => nodes.indexOf(one.node) - nodes.indexOf(other.node));
}

/** The largest group of clocks that agree is taken to be right. */
function verdictOf(readings: readonly Reading[]): string | undefined {
  const agreeing = readings.filter(({ aheadMs }) => Math.abs(aheadMs) <= toleranceMs);
  const others = readings.filter((reading) => !agreeing.includes(reading));
  const [rivals = []] = others
    .map((one) => others.filter(({ aheadMs }) => Math.abs(aheadMs - one.aheadMs) <= toleranceMs))
    .sort((one, other) => other.length - one.length);
  const ownSize = agreeing.length + 1;
  if (rivals[0] === undefined || rivals.length < ownSize) return undefined;
  const names = shortList(
    rivals.map(({ node }) => node),
    3,
  );
  const difference = `its clock is ${offsetText(rivals[0].aheadMs)} ${names}`;
  return rivals.length > ownSize
    ? `${difference} (check its time synchronization)`
    : `${difference}, and tserf cannot tell which is right`;
}

const minute = { name: 'minute', ms: 60_000 };
const largerUnits = [
  { name: 'day', ms: 86_400_000 },
  { name: 'hour', ms: 3_600_000 },
];

/** Rounds coarsely, so that the message doesn't change with each reading. */
function offsetText(aheadMs: number): string {
  const ms = Math.abs(aheadMs);
  const unit = largerUnits.find((each) => ms > 1.9 * each.ms) ?? minute;
  return `${plural(Math.round(ms / unit.ms), unit.name)} ${aheadMs > 0 ? 'ahead of' : 'behind'}`;
}
