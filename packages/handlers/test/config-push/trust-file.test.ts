import * as fs from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { VersionSpec } from '@tserf/rollout';
import { readStampedFiles, withPrecondition, withStamp } from '@tserf/signing';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { recordInitialFiles, stampTrustFile } from '../../src/config-push/trust-file.js';

let root: string;
beforeEach(async () => {
  root = await fs.mkdtemp(join(tmpdir(), 'tserf-trust-file-'));
});
afterEach(() => fs.rm(root, { recursive: true }));

/** Sets up a fresh node with this operators file. */
async function startNode(name: string, text: string) {
  const file = join(root, name, 'operators');
  await fs.mkdir(join(root, name));
  await fs.writeFile(file, text, { mode: 0o600 });
  const policy = { files: { operators: file } };
  const context = {
    dir: join(root, name, 'data'),
    options: { root },
    operators: { policy },
  } as never;
  await recordInitialFiles(context);
  return {
    file,
    context,
    push: (pushed: string, atMs: number) =>
      stampTrustFile(file, Buffer.from(pushed), { atMs } as VersionSpec, context),
    async edit(edited: string, atMs: number) {
      await fs.writeFile(file, edited);
      await fs.utimes(file, atMs / 1_000, atMs / 1_000);
    },
    invitation: async () => (await readStampedFiles({ operators: file })).operators,
  };
}

test.for([
  ['keeps an old stamp', withStamp('ada\nbob\n', 'signed', 1_000).replace('bob\n', '')],
  ['leaves no stamp', 'ada\n'],
])(
  'no older signed file replaces an edit that %s, here or on invited nodes',
  async ([, text = '']) => {
    const node = await startNode('a', 'ada\nbob\n');
    await node.edit(text, 5_000);
    await recordInitialFiles(node.context);
    const invited = await startNode('b', await node.invitation());
    const invitedInTurn = await startNode('c', await invited.invitation());

    for (const each of [node, invited, invitedInTurn]) {
      await expect(each.push('ada\nbob\n', 4_000)).rejects.toMatchObject({ code: 'CONFLICT' });
      expect(`${await each.push('ada\ncarol\n', 6_000)}`).toContain('carol');
    }
  },
);

test('a signed removal reaches a node that is set up later with an older file', async () => {
  const first = await startNode('a', '');
  await first.edit('ada\nbob\n', 1_000);

  const invited = await startNode('b', await first.invitation());
  const copied = await startNode('c', 'ada\nbob\n');

  for (const each of [invited, copied])
    expect(`${await each.push('ada\n', 2_000)}`).toBe(withStamp('ada\n', 'signed', 2_000));
});

test('a change does not undo one that its author has not seen', async () => {
  const node = await startNode('a', withStamp('ada\n', 'signed', 2_000));
  const push = (text: string, basisMs: number) => node.push(withPrecondition(text, basisMs), 3_000);

  await expect(push('ada\nbob\ncarol\n', 1_000)).rejects.toMatchObject({ code: 'CONFLICT' });
  expect(`${await push('ada\n', 1_000)}`).toBe(withStamp('ada\n', 'signed', 3_000));
  expect(`${await push('ada\ncarol\n', 2_000)}`).toBe(withStamp('ada\ncarol\n', 'signed', 3_000));
});

test('an operator cannot roll the operators back', async () => {
  const { file, context } = await startNode('a', '');
  const spec = { atMs: 1, type: 'rollback' } as VersionSpec;

  await expect(stampTrustFile(file, Buffer.of(), spec, context)).rejects.toThrow(
    'never rolled back',
  );
});
