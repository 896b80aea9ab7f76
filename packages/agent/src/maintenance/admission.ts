import { printable } from '@tserf/core/internal';
import { actionOf, type NodeCommand, parseNodeCommand, shortTime } from './command.js';
import type { MaintenanceHost } from './host.js';
import { auditEntry, judge, recordOf } from './verifier.js';

export const unreadableCommand =
  'cannot parse the command (is a different version of tserf running?)';

/**
 * Verifies and audits a command from any member, and adds it to the store without writing to disk.
 * Idempotent.
 *
 * @param isReplaced For a retirement, whether the sender claims that a new machine has taken over
 *   the node's name. The claim needs no proof, because its only effect is that the node is no
 *   longer treated as retired.
 * @returns The reason for rejecting the command, if any.
 */
export async function admit(
  host: MaintenanceHost,
  text: string,
  isReplaced = false,
): Promise<string | undefined> {
  const command = parseNodeCommand(text);
  if (command === undefined) return unreadableCommand;
  const refusal = retirementRefusal(host, command) ?? (await putIfNew(host, command, isReplaced));
  if (refusal !== undefined) return refusal;
  const stored = host.store.table.get(actionOf(command), command.node);
  if (stored?.command.id !== command.id) return `a newer command for ${command.node} is in effect`;
  if (isReplaced && command.verb === 'retire') host.store.put({ ...stored, isReplaced });
  return undefined;
}

/**
 * Refuses to retire this node if the command cannot be authenticated. A single forged packet must
 * not be able to stop an agent permanently.
 */
function retirementRefusal(host: MaintenanceHost, { verb, node }: NodeCommand): string | undefined {
  if (verb !== 'retire' || node !== host.self) return undefined;
  if (!host.isOpenToNetwork || host.operators() !== undefined) return undefined;
  return 'without a gossip key or "operators", anyone could have sent this command: run "tserf leave" on the node instead';
}

/** Formats a title, such as `Maintenance of web-2 until 2030-01-01T12:00:00Z: kernel upgrade`. */
export function titleOf(command: NodeCommand): string {
  if (command.verb === 'retire') return `Retired ${command.node}`;
  if (command.verb === 'end') return `Ended maintenance of ${command.node}`;
  const reason = command.reason === undefined ? '' : `: ${command.reason}`;
  return `Maintenance of ${command.node} until ${shortTime(command.untilMs)}${reason}`;
}

async function putIfNew(
  host: MaintenanceHost,
  command: NodeCommand,
  isReplaced: boolean,
): Promise<string | undefined> {
  const isNew = () => host.store.table.standingOf(command, host.clock.clockMs()) === 'new';
  if (!isNew()) return undefined;
  const operators = host.operators();
  const judgment = await judge(host, command);
  // The same command, or a newer one, may have arrived in the meantime.
  if (!isNew()) return undefined;
  if (judgment.result !== 'refused') {
    const record = recordOf(command, judgment);
    // The retirement of an earlier machine must not take effect even briefly.
    host.store.put(isReplaced && command.verb === 'retire' ? { ...record, isReplaced } : record);
    host.log('INFO', `agent: ${printable(`${titleOf(command)} (${record.by})`)}`);
  }
  await operators?.record(auditEntry(command, judgment));
  return judgment.result === 'refused' ? judgment.reason : undefined;
}
