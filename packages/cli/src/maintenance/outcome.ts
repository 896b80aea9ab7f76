import type { MemberRecord } from '@tserf/client';
import {
  bool,
  type FlagTable,
  type JsonValue,
  type Result,
  type RpcClient,
  showValue,
} from '@tserf/command';
import { countNodes } from '@tserf/command/experimental';
import { firstItems, pause } from '@tserf/core/internal';
import type { Delivery } from './submit.js';

export const allowDowntimeFlag = {
  'allow-downtime': bool('Proceed even if this is the last node serving a service.', false),
} satisfies FlagTable;

/** How long the effect of a command may take to show in the member list. */
const effectLimitMs = 30_000;

const pollMs = 100;

/** Maximum number of nodes named in text output. `-format=json` lists all of them. */
const shownLimit = 20;

/**
 * Polls until the agent's view of a member (undefined if unknown) meets a condition. Resolves to
 * false on timeout.
 */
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

/** The effect that a command had on its node. */
export interface Effect {
  readonly isComplete: boolean;
  /** Safe to print. */
  readonly lines: readonly string[];
  readonly json: Readonly<Record<string, JsonValue>>;
}

/**
 * The exit code is 0 only if the command took effect and no member rejected the record or failed to
 * save it.
 */
export function resultOf(delivery: Delivery, { isComplete, lines, json }: Effect): Result {
  const { storedOn, problems, unreached } = delivery;
  const ok = isComplete && problems.length === 0;
  const names = firstItems(unreached.map(showValue), shownLimit).join(', ');
  const problemLines = problems.map(({ node, reason }) => showValue(`${node}: ${reason}`));
  const report = [
    `Stored on ${countNodes(storedOn)}.`,
    ...(names === '' ? [] : [`Not reached (tserf agents will catch up later): ${names}`]),
    ...firstItems(problemLines, shownLimit).map((line) => `Problem: ${line}`),
  ];
  return {
    text: [lines[0], ...report, ...lines.slice(1)].join('\n'),
    json: { ok, ...json, stored_on: storedOn, problems, unreached },
    exitCode: ok ? 0 : 1,
  };
}
