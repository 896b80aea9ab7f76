// @module-tag nightly
// @module-tag needs/age
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { decompress, readBody, readPack } from '../../packages/rollout/src/store/pack.ts';
import { TestKey } from '../../packages/signing/test/keys.ts';
import { recentOutput } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { generous, Site } from '../harness/site.ts';

let site: Site;
beforeEach(() => {
  site = new Site();
});
afterEach(() => site.tearDown());

const path = '/db.env';
const db = { tags: { role: 'db' }, files: [{ path }] };
const accept = '-new-recipients=accept';
const fileOf = (name: string) => join(site.dir, name, path);
const read = (name: string) => readFileSync(fileOf(name), 'utf8');

/** Pushes through `web`, which is not a recipient. */
function push(content: string, ...args: readonly string[]) {
  const file = join(site.dir, 'pushed');
  writeFileSync(file, content);
  const recipients = `-recipients=${join(site.dir, 'recipients')}`;
  return site.run('web', 'push', file, `-path=${path}`, '-to=role=db', recipients, ...args);
}

/** Resolves to the version. */
async function pushSecret(content: string, ...args: readonly string[]): Promise<string> {
  const done = await push(content, '-secret', '-canary=0', '-batch=100%', ...args);
  expect(done.code, site.report(done)).toBe(0);
  return done.result.version;
}

/** Lists the files on these nodes that contain the text. */
function filesWith(text: string, ...names: readonly string[]): string[] {
  const dirs = names.map((name) => join(site.dir, name));
  return execFileSync('grep', ['-rlsF', text, ...dirs], { encoding: 'utf8' })
    .trim()
    .split('\n');
}

/** Returns the decompressed content of each pack in a node's store. */
function storedOn(name: string): Buffer[] {
  const dir = join(site.dir, name, 'data', name, 'config-push', 'content');
  return readdirSync(dir).flatMap((id) => {
    const pack = readPack(dir, id);
    const body = pack && readBody(dir, pack);
    return (body && decompress(body)) ?? [];
  });
}

const keyOf = async (name: string) => (await site.run(name, 'push', 'key')).result.key;

const knows = (statuses: object) =>
  eventually(
    async () => expect(await site.agent('web').statuses()).toMatchObject(statuses),
    generous,
  );

test('only confirmed nodes get a secret, even if they were offline', async () => {
  await site.start(['web']);
  await site.start(['db-1', 'db-2'], db);
  await knows({ 'db-1': 'alive', 'db-2': 'alive' });
  expect(filesWith('AGE-SECRET-KEY', 'web')).toHaveLength(1);

  const hostKeys = join(site.dir, 'db-1/etc/ssh');
  const knownHosts = join(site.dir, 'hosts');
  mkdirSync(hostKeys, { recursive: true });
  // This key makes the node's response too large for one packet.
  TestKey.make(hostKeys, 'ssh_host_rsa_key', '-t rsa');
  writeFileSync(knownHosts, `db-1 ${TestKey.make(hostKeys, 'ssh_host_ed25519_key').line}\n`);
  const shown = `known host  ${await keyOf('db-1')}  db-1\n  UNPROVEN    ${await keyOf('db-2')}  db-2`;
  const unconfirmed = await push('swordfish-1', '-secret', `-known-hosts=${knownHosts}`);
  expect(unconfirmed).toMatchObject({ code: 1, stderr: expect.stringContaining(shown) });
  const first = await pushSecret('swordfish-1', accept);
  expect([read('db-1'), read('db-2')]).toEqual(['swordfish-1', 'swordfish-1']);
  expect((await push('swordfish-1')).result).toContain('was previously a secret');
  const byColleague = await push('swordfish-1', '-recipients=/dev/null');
  expect(byColleague.result).toContain('was previously a secret');

  await site.cutPower('db-2');
  await site.start(['mallory'], db);
  await knows({ 'db-2': 'failed', mallory: 'alive' });
  const stderr = expect.stringContaining(`${await keyOf('mallory')}  mallory`);
  expect(await push('swordfish-2', '-secret')).toMatchObject({ code: 1, stderr });
  const withoutMallory = { code: 1, result: { ok: false, result: 'incomplete' } };
  const skipping = await push('swordfish-2', '-secret', '-new-recipients=skip');
  expect(skipping, site.report(skipping)).toMatchObject(withoutMallory);
  await site.start(['db-2']);
  await eventually(async () => {
    const { result } = await site.run('web', 'push', 'status', path);
    expect(result[0].nodes).toMatchObject([
      { name: 'db-1', current: true },
      { name: 'db-2', current: true },
      { name: 'mallory', problem: expect.stringContaining('push it again with -secret') },
    ]);
  }, generous);
  expect(read('db-2')).toBe('swordfish-2');
  await eventually(async () => {
    const back = await site.run('web', 'push', 'rollback', path, first);
    expect(back, site.report(back)).toMatchObject(withoutMallory);
  }, generous);
  expect([read('db-1'), read('db-2')]).toEqual(['swordfish-1', 'swordfish-1']);
  expect(existsSync(fileOf('mallory'))).toBe(false);

  // A member that claims the role can fetch the encrypted file, so check who can decrypt it.
  const decrypt = (name: string, input: Buffer) =>
    execFileSync('age', ['-d', '-i', ...filesWith('AGE-SECRET-KEY', name)], {
      input,
      stdio: 'pipe',
    });
  const encrypted = storedOn('web').filter((bytes) => bytes.includes('age-encryption.org/v1'));
  expect(encrypted).not.toHaveLength(0);
  for (const file of encrypted) {
    expect(`${decrypt('db-1', file)}`).toMatch(/^tserf secret for \/db.env\nswordfish-\d$/);
    expect(() => decrypt('mallory', file)).toThrow('no identity matched');
  }
});

test('a secret never appears in output or in other files, no matter which command prints it', async () => {
  const failsAt = (word: string) => `cat {}; ! grep ${word} {}`;
  const commands = { validate: failsAt('invalid'), reload: failsAt('unloadable'), log: 'cat {}' };
  const health = { health: `! grep sick {} && ! grep -q silent {}`, health_timeout: '1s' };
  await site.start(['web']);
  await site.start(['db-1'], {
    ...db,
    files: [{ path, ...commands, ...health, healthy_for: '1ms' }],
  });
  await knows({ 'db-1': 'alive' });
  await keyOf('db-1');
  writeFileSync(fileOf('db-1'), 'public', { mode: 0o644 });
  await pushSecret('swordfish', accept);

  const seen: unknown[] = [];
  for (const word of ['invalid', 'unloadable', 'sick', 'silent']) {
    const failed = await push(`swordfish ${word}`, '-secret');
    expect(failed.result.nodes, site.report(failed)).toMatchObject([
      { state: 'failed', output: expect.stringContaining('hidden') },
    ]);
    expect(read('db-1')).toBe('swordfish');
    seen.push(failed);
  }
  expect((await push('swordfish', '-secret', '-mode=644')).result.reason).toContain('all users');

  seen.push(await site.run('web', 'history'), await site.run('web', 'push', 'status'));
  seen.push(recentOutput([site.agent('web'), site.agent('db-1')], Number.POSITIVE_INFINITY));
  const hash = createHash('sha256').update('swordfish').digest('hex').slice(0, 8);
  for (const trace of ['swordfish', hash]) {
    expect(JSON.stringify(seen)).not.toContain(trace);
    expect(`${[...storedOn('web'), ...storedOn('db-1')]}`).not.toContain(trace);
    for (const file of filesWith(trace, 'web', 'db-1')) {
      expect(file).toMatch(/db-1\/(db\.env$|data\/.*\/managed\/)/);
      expect(statSync(file).mode).toBe(0o100600);
    }
  }
});
