import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { HandlerContext } from '@tserf/agent/plugin';
import { testMember } from '@tserf/agent/testing';
import type { RpcClient } from '@tserf/command';
import { recordIo } from '@tserf/command/testing';
import { expect, onTestFinished, test } from 'vitest';
import { encrypt } from '../../src/config-push/commands/encrypt.js';
import { protocol } from '../../src/config-push/protocol.js';
import { addRecipients } from '../../src/shared/recipients/recipients-file.js';
import { askForKeys } from '../../src/shared/secrets/claims.js';

const key = `age1${'q'.repeat(58)}`;
const target = { path: '/env', to: {} };
const inventory = [
  { name: 'db-1', plugins: ['config-push'] },
  { name: 'db-2', plugins: ['config-push'] },
  { name: 'serf-1' },
];

/**
 * Chooses the recipients of a push. `db-1` has been confirmed, and each member ignores as many
 * queries as `misses` says. Resolves to the notes for the user.
 */
async function push(misses: Record<string, number>, newRecipients: 'accept' | 'skip' = 'accept') {
  const dir = await mkdtemp(join(tmpdir(), 'tserf-recipients-'));
  onTestFinished(() => rm(dir, { recursive: true }));
  const recipients = join(dir, 'recipients');
  await addRecipients(recipients, [{ ...target, node: 'db-1', key, cluster: '' }]);
  const context = {
    async *ask(_query: unknown, _input: unknown, { nodes }: { nodes: string[] }) {
      for (const from of nodes.filter((name) => name !== 'serf-1' && round >= (misses[name] ?? 0)))
        yield { from, status: 'ok', output: { key, proof: [] }, bytes: new Uint8Array() };
      round += 1;
    },
    members: () => inventory.map(({ name }) => testMember({ name })),
    inventory: async () => inventory,
  } as unknown as HandlerContext;
  let round = 0;
  const claimed = await askForKeys(context, protocol, { resource: '/env', to: {} });
  const call = async ({ name }: { name: string }) => (name === 'keys' ? claimed : inventory);
  const flags = {
    recipients,
    'new-recipients': newRecipients,
    'trust-domain': undefined,
    'known-hosts': undefined,
    'dry-run': true,
  };
  const { io, stderr } = recordIo();
  await encrypt({ flags, io }, { call } as unknown as RpcClient, target, []);
  return stderr();
}

test('a slow node is asked again, and a member that may run Serf is only mentioned', async () => {
  const notes = await push({ 'db-2': 1 });
  expect(notes).toContain('Encrypting for db-1, db-2');
  expect(notes).toContain('serf-1 did not report a key');
});

test('a silent node with the plugin is left out only on request', async () => {
  await expect(push({ 'db-2': 9 })).rejects.toThrow('nothing was sent: db-2');
  expect(await push({ 'db-2': 9 }, 'skip')).toContain('db-2 did not report a key');
});

test('a silent node that was confirmed earlier is still a recipient', async () => {
  expect(await push({ 'db-1': 9 })).toContain('Encrypting for db-1, db-2');
});
