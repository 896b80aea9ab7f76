import type { MemberRecord } from '@tserf/client';
import {
  bool,
  countNodes,
  type FlagTable,
  type JsonValue,
  type Result,
  type RpcClient,
  showValue,
} from '@tserf/command';
import { pause } from '@tserf/core/internal';
import type { Delivery } from './submit.js';

export const allowDowntimeFlag = {
  'allow-downtime': bool(
    'Take the node out even if it is the last one that serves a service.',
    false,
  ),
} satisfies FlagTable;

/** How long the effect of a command may take to show in the member list. */
const effectLimitMs = 30_000;

const pollMs = 100;

/** The text names this many nodes. `-format=json` has all of them. */
const shownLimit = 20;

/** Resolves to whether the agent's view of a member, which may be missing, meets a condition in time. */
export async function waitForMember(
  client: RpcClient,
  node: string,
  isMet: (member: MemberRecord | undefined) => boolean,
): Promise<boolean> {
  for (
    const untilMs = performance.now() + effectLimitMs;
    performance.now() < untilMs;
    await pause(pollMs)
  )
    if (isMet((await client.members()).find(({ name }) => name === node))) return true;
  return false;
}

/** What a command has achieved on its node. */
export interface Effect {
  readonly isComplete: boolean;
  /** Safe to print. */
  readonly lines: readonly string[];
  readonly json: Readonly<Record<string, JsonValue>>;
}

/** The exit code is 1 unless the effect has happened, and no member has refused the record or failed to save it. */
export function resultOf(delivery: Delivery, { isComplete, lines, json }: Effect): Result {
  const { storedOn, problems, unreached } = delivery;
  const ok = isComplete && problems.length === 0;
  const more = (list: readonly unknown[]) =>
    list.length > shownLimit ? [`and ${list.length - shownLimit} more`] : [];
  const names = [...unreached.slice(0, shownLimit).map(showValue), ...more(unreached)].join(', ');
  const problemLines = problems
    .slice(0, shownLimit)
    .map(({ node, reason }) => showValue(`${node}: ${reason}`));
  const report = [
    `Stored on ${countNodes(storedOn)}.`,
    ...(names === '' ? [] : [`Not reached, and updated later if they run a tserf agent: ${names}`]),
    ...[...problemLines, ...more(problems)].map((line) => `Problem: ${line}`),
  ];
  return {
    text: [lines[0], ...report, ...lines.slice(1)].join('\n'),
    json: { ok, ...json, stored_on: storedOn, problems, unreached },
    exitCode: ok ? 0 : 1,
  };
}
