import { KeyError, type KeyReport } from '@tserf/client';
import { CommandError, type RpcClient, showValue } from '@tserf/command';
import { sortedEntries } from '@tserf/command/experimental';
import { plural } from '@tserf/core/internal';

export interface Rotation {
  readonly client: RpcClient;
  /** The members that were alive at the start. All must confirm each step. */
  readonly nodes: readonly string[];
  /** Reports a finished step. */
  readonly progress: (line: string) => void;
}

/** Replies travel over UDP, so a step is retried if the only problem is a missing reply. */
const attemptLimit = 3;

/**
 * Replaces all gossip keys with a new one. Each step starts only after all members have confirmed
 * the previous step, so they can still communicate if the rotation is interrupted. A rotation never
 * reuses a key that is already installed, because anyone holding the old key could have planted it.
 *
 * @returns The number of keys that were removed.
 * @throws {CommandError} The message names the members that failed and says which key is in use.
 */
export async function rotateKey(rotation: Rotation, key: string): Promise<number> {
  const { client, nodes, progress } = rotation;
  const step = (what: string, state: string, send: () => Promise<KeyReport>) =>
    sendUntilConfirmed(rotation, send).catch((error) => {
      if (!(error instanceof CommandError)) throw error;
      const message = `not all members confirmed ${what}:\n${error.message}\n${state}. Run this command again when that is fixed.`;
      throw new CommandError(message, { cause: error });
    });
  const listKeys = () => client.listKeys();

  const unchanged = 'The old key is still in use';
  const before = await step('their list of keys', unchanged, listKeys);
  try {
    await step('the new key', unchanged, () => client.installKey(key));
    // Check again that all members have the key, because a member that joined in the meantime would
    // be cut off by the next step.
    await step('the new key', unchanged, async () => requireKey(await listKeys(), key));
  } catch (error) {
    // Remove the new key again, so that failed attempts don't leave keys behind. If the removal
    // fails, the next rotation will remove the key.
    await Promise.allSettled([client.removeKey(key)]);
    throw error;
  }
  progress(`Installed a new key on ${plural(nodes.length, 'member')}`);

  await step('the switch', 'Both keys are still valid', () => client.useKey(key));
  progress('Switched to the new key');

  // Keys added since the start are kept, because one may be the primary key of a concurrent
  // rotation.
  const oldKeys = Object.keys(before.keys ?? {});
  const unfinished = 'The new key is in use, but an old one may still be valid';
  for (const old of oldKeys) await step('the removal', unfinished, () => client.removeKey(old));
  const after = await step('the removal', unfinished, listKeys);
  if (Object.keys(after.keys ?? {}).some((each) => each !== key))
    throw new CommandError(
      'the new key is in use, but other keys are still valid. Make sure that nobody else is changing keys, and run this command again.',
    );
  progress(`Removed ${plural(oldKeys.length, 'old key')}`);
  return oldKeys.length;
}

function requireKey(report: KeyReport, key: string): KeyReport {
  const lacking = report.numNodes - (report.keys?.[key] ?? 0);
  if (lacking <= 0) return report;
  throw new CommandError(
    `  ${lacking} of ${report.numNodes} members do not have the key (has a member just joined?)`,
  );
}

/** @throws {CommandError} The message has one line for each member that failed. */
async function sendUntilConfirmed(
  rotation: Rotation,
  send: () => Promise<KeyReport>,
): Promise<KeyReport> {
  for (let attempt = 1; ; attempt += 1) {
    const report = await send().catch((error) => {
      if (error instanceof KeyError && error.report.numNodes > 0) return error.report;
      throw error;
    });
    if (report.numErrors > 0) {
      const lines = sortedEntries(report.messages).map(
        ([node, text]) => `  ${showValue(`${node}: ${text}`)}`,
      );
      throw new CommandError(lines.join('\n'));
    }
    // The report omits members that were declared failed after the rotation started.
    const gone = await goneMembers(rotation);
    if (gone.length > 0) throw new CommandError(`  ${showValue(gone.join(', '))}: no longer alive`);
    const expected = Math.max(report.numNodes, rotation.nodes.length);
    if (report.numResponses >= expected) return report;
    if (attempt < attemptLimit) continue;
    const silent = await silentMembers(rotation);
    const count = `${expected - report.numResponses} of ${expected}`;
    throw new CommandError(`  ${showValue(silent.join(', ')) || count}: no response`);
  }
}

async function goneMembers({ client, nodes }: Rotation): Promise<string[]> {
  const gone = new Set(nodes);
  for (const { name, status } of await client.members()) if (status === 'alive') gone.delete(name);
  return [...gone];
}

/**
 * Finds the unresponsive members with a ping, which Serf members also ack. A key report only counts
 * replies, and doesn't say whose reply is missing.
 */
async function silentMembers({ client, nodes }: Rotation): Promise<string[]> {
  const silent = new Set(nodes);
  for await (const { from } of await client.query('_serf_ping', undefined, { requestAck: true }))
    silent.delete(from);
  return [...silent];
}
