import { mkdir, mkdtemp, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { signedTextLimit } from '@tserf/signing';
import { afterEach, beforeEach, expect, test } from 'vitest';
import {
  decryptSecret,
  encryptSecret,
  recipientsLimit,
} from '../../src/shared/secrets/encryption.js';
import { hostProofIn, saveSignatures } from '../../src/shared/secrets/host-proof.js';
import { nodeKeyIn } from '../../src/shared/secrets/node-key.js';

let dir: string;
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'tserf-secret-'));
});
afterEach(() => rm(dir, { recursive: true }));

const content = Uint8Array.of(0, 10, 255);

test('a secret cannot be redirected to another path', async () => {
  const { identity, publicKey } = await nodeKeyIn(dir)();
  const { bytes } = await encryptSecret('/db.env', content, [publicKey]);

  expect(await decryptSecret('/db.env', bytes, identity)).toEqual(content);
  await expect(decryptSecret('/db', bytes, identity)).rejects.toMatchObject({ code: 'DENIED' });
});

test('a rollback with hints for the maximum number of recipients fits the size limit', async () => {
  const { hints } = await encryptSecret('/a', content, [(await nodeKeyIn(dir)()).publicKey]);
  expect(5 * recipientsLimit * hints.length).toBeLessThan(signedTextLimit - 10_000);
});

test('a node keeps its key private, even if the file is damaged', async () => {
  const path = join(dir, 'secret.key');
  const { identity } = await nodeKeyIn(dir)();
  expect((await stat(path)).mode).toBe(0o100600);

  await writeFile(path, identity.slice(0, -1));
  await expect(nodeKeyIn(dir)()).rejects.toThrow(/^\S+ is damaged \([a-z, ]+\)$/);
});

test('plugins that start together get the same key', async () => {
  const [one, other] = await Promise.all([nodeKeyIn(dir)(), nodeKeyIn(dir)()]);
  expect(one).toEqual(other);
});

test('a node that cannot sign serves saved signatures, unless they are for another name or key', async () => {
  const proofOf = hostProofIn(dir);
  expect(await proofOf('old', dir)).toEqual([]);

  await saveSignatures(dir, 'old', ['one', 'two']);
  await mkdir(join(dir, 'etc/ssh'), { recursive: true });
  await writeFile(join(dir, 'etc/ssh/ssh_host_rsa_key-cert.pub'), 'type certificate\n');

  expect(await proofOf('old', dir)).toEqual(['one', 'two', 'certificate']);
  expect(await proofOf('new', dir)).toEqual([]);
});
