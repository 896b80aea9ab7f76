import { byCodePoint, nearestWord } from '@tserf/core/internal';
import { commandLifetimeMs } from '@tserf/signing';
import { leaseTtlMs } from '../leases/lease-table.js';
import { titleOf, unreadableCommand } from './admission.js';
import { Clearance, unanswered } from './clearance.js';
import { type NodeCommand, parseNodeCommand } from './command.js';
import { askEach, askOne, liveNames, type MaintenanceHost } from './host.js';
import {
  type CheckReply,
  maintenanceProtocol,
  type Obstacle,
  type StoreReply,
  type SubmitReply,
} from './protocol.js';
import { isPostdated } from './record-table.js';
import { auditEntry, type Judgment, judge, recordOf } from './verifier.js';

const { describe, store } = maintenanceProtocol.queries;

/** Time limit for the target node to store a command and broadcast its new tags. */
const applyLimitMs = 10_000;

type Intent = Pick<NodeCommand, 'node' | 'verb' | 'allowDowntime'>;

/** A command for which no obstacle has been found so far. */
interface Plan {
  readonly status: 'ready';
  readonly afterMs: number;
  readonly isLive: boolean;
  /** Omitted if the command takes nothing out of service. */
  readonly clearance?: Clearance;
}

/** Handles the `check` request. */
export async function checkCommand(host: MaintenanceHost, intent: Intent): Promise<CheckReply> {
  const plan = await planFor(host, intent);
  return plan.status === 'ready' ? { status: 'ready', afterMs: plan.afterMs } : plan;
}

/**
 * Handles the `submit` request. No other member sees the command until the node has been cleared to
 * go out of service.
 */
export async function submitCommand(host: MaintenanceHost, text: string): Promise<SubmitReply> {
  const command = parseNodeCommand(text);
  if (command === undefined) return refused(unreadableCommand);
  const judgment = await judge(host, command);
  const { by } = recordOf(command, judgment);
  const refusal =
    judgment.result === 'refused' ? judgment.reason : stalenessOf(host, command, judgment);
  const reply = refusal === undefined ? await execute(host, command, by) : refused(refusal);
  const entry = auditEntry(command, judgment);
  if (reply.status === 'refused')
    await host.operators()?.record({ ...entry, result: 'refused', reason: reply.reason });
  if (reply.status === 'done') {
    host.timeline({ title: titleOf(command), nodes: [command.node], by });
    await host.operators()?.record({ ...entry, result: 'succeeded', reason: undefined });
  }
  return reply;
}

/**
 * Returns why a submitted command is stale, if it is. Anti-entropy accepts commands of any age, but
 * a submitted command must be recent, and its signer's key must be valid for the whole requested
 * duration.
 */
function stalenessOf(
  host: MaintenanceHost,
  command: NodeCommand,
  { result, verdict }: Judgment,
): string | undefined {
  if (host.clock.clockMs() - command.atMs > commandLifetimeMs)
    return 'the command is over five minutes old (check the clocks of this node and of the signer)';
  const expiry = result === 'accepted' ? verdict.signerExpiry : undefined;
  if (command.verb !== 'start') return undefined;
  if (command.untilMs <= host.clock.clockMs())
    return 'according to the clock on this node, the maintenance window has already ended';
  if (expiry === undefined || command.untilMs <= expiry.atMs) return undefined;
  return `the maintenance would end after the key of ${verdict.signer} expires at ${new Date(expiry.atMs).toISOString()}: use a shorter -for, or sign with another key`;
}

async function planFor(host: MaintenanceHost, intent: Intent): Promise<Plan | Obstacle> {
  const { node, verb } = intent;
  const refusal = await intentRefusal(host, intent);
  if (refusal !== undefined) return refused(refusal);
  const { table } = host.store;
  const earlier = [table.get('maintenance', node), table.get('retire', node)]
    .flatMap((record) => record?.command ?? [])
    .filter((command) => command.verb === 'retire' || !isPostdated(command, host.clock.clockMs()));
  const earlierMs = Math.max(0, ...earlier.map(({ atMs }) => atMs));
  if (!liveNames(host).includes(node))
    return { status: 'ready', afterMs: earlierMs, isLive: false };

  const reply = (await askEach(host, [node], describe, {})).get(node);
  if (reply?.status !== 'ok') return unanswered(node, reply);
  const described = reply.output;
  // A retirement must be dated after the node's first start. Otherwise the node would assume that
  // it was meant for an earlier machine with the same name.
  const afterMs = Math.max(earlierMs, verb === 'retire' ? described.firstStartMs : 0);
  // Extending maintenance needs no clearance. It takes nothing out of service, and the maintenance
  // could expire while the extension waited for a rollout.
  const isExtension = verb === 'start' && described.remainingMs > leaseTtlMs;
  if (verb === 'end' || isExtension) return { status: 'ready', afterMs, isLive: true };
  const clearance = new Clearance(host, node, described.services, intent.allowDowntime);
  return (await clearance.survey()) ?? { status: 'ready', afterMs, isLive: true, clearance };
}

async function intentRefusal(
  host: MaintenanceHost,
  { node, verb }: Intent,
): Promise<string | undefined> {
  const type = host.store.effectOn(node)?.type;
  if (type === 'retired') return verb === 'retire' ? undefined : `${node} is retired`;
  if (type === 'maintenance') return undefined;
  const names = host.members().map(({ name }) => name);
  if (names.includes(node) || (await host.knownNodes()).includes(node))
    return verb === 'end' ? `${node} is not in maintenance` : undefined;
  const similar = nearestWord(node, names);
  return `the cluster has no node "${node}"${similar === undefined ? '' : ` (did you mean "${similar}"?)`}`;
}

async function execute(
  host: MaintenanceHost,
  command: NodeCommand,
  by: string,
): Promise<SubmitReply> {
  const plan = await planFor(host, command);
  if (plan.status !== 'ready') return plan;
  if (command.atMs <= plan.afterMs)
    return refused(`a newer command for ${command.node} is in effect`);

  // Send the command to one member first. If that member rejects it, no other member receives it.
  const first = plan.isLive ? command.node : host.self;
  let reply: StoreReply | undefined;
  try {
    const obstacle = await plan.clearance?.acquire({
      id: command.id,
      coordinator: host.self,
      description: `"${command.verb === 'retire' ? 'retire' : 'maintenance'} ${command.node.slice(0, 200)}" by ${by.slice(0, 70)}`,
      sinceMs: host.clock.clockMs(),
      isPreemptible: false,
    });
    if (obstacle !== undefined) return obstacle;
    reply = await askOne(host, first, store, { text: command.text }, applyLimitMs);
  } finally {
    await plan.clearance?.release();
  }
  if (reply === undefined)
    return refused(
      `${first} has not confirmed the command, but may have received it: see "tserf maintenance list"`,
    );
  if (reply.status === 'refused') return refused(`${first} says: ${reply.reason}`);
  const isDrained = plan.isLive ? reply.isDrained : undefined;
  return { status: 'done', isDrained, ...(await spread(host, command, first, reply)) };
}

/** Sends a command to the other live members and summarizes the replies. */
async function spread(
  host: MaintenanceHost,
  command: NodeCommand,
  first: string,
  firstReply: StoreReply,
) {
  const members = host.members().filter(({ hasNoAgent }) => !hasNoAgent);
  const others = liveNames(host).filter((name) => name !== first);
  const replies = new Map([[first, firstReply]]);
  for (const [name, reply] of await askEach(host, others, store, { text: command.text }))
    replies.set(
      name,
      reply.status === 'ok'
        ? reply.output
        : { status: 'refused', reason: reply.message.slice(0, 500) },
    );
  const problems = [...replies].flatMap(([node, reply]) => {
    const reason = reply.status === 'refused' ? reply.reason : reply.problem;
    return reason === undefined ? [] : { node, reason };
  });
  const unreached = members.flatMap(({ name, status }) =>
    replies.has(name) || name === command.node || status === 'left' ? [] : name,
  );
  return {
    storedOn: [...replies.values()].filter(({ status }) => status === 'stored').length,
    problems: problems.sort((one, other) => byCodePoint(one.node, other.node)),
    unreached: unreached.sort(byCodePoint),
  };
}

function refused(reason: string): Obstacle {
  return { status: 'refused', reason };
}
