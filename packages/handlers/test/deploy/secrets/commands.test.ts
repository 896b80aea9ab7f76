// @module-tag ci
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TestCluster, type TestNode, TestOperator, waitFor } from '@tserf/agent/testing';
import { Client } from '@tserf/client';
import { CommandError } from '@tserf/command';
import { invokeCommand } from '@tserf/command/testing';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { command as history } from '../../../../rollout/src/commands/history.js';
import { committed, seal } from '../../../../rollout/test/engine/world/rogue.js';
import { command as deployCommand } from '../../../src/deploy/commands/index.js';
import { command as secretCommand } from '../../../src/deploy/commands/secret/index.js';
import plugin from '../../../src/deploy/index.js';
import { kind } from '../../../src/deploy/protocol.js';
import { secretsProtocol } from '../../../src/deploy/secrets/protocol.js';
import { testDir } from '../../shared/files.js';

/** The nodes that never answer when they are asked for their key. */
const slowNodes = vi.hoisted(() => new Set<string>());
vi.mock(import('../../../src/shared/secrets/recipient.js'), async (original) => {
  const real = await original();
  return {
    async openRecipient(context) {
      const recipient = await real.openRecipient(context);
      const claim = (root: string) =>
        slowNodes.has(context.self.name) ? new Promise<never>(() => {}) : recipient.claim(root);
      return { ...recipient, claim };
    },
  };
});

const ada = new TestOperator('ada');
const keeper = new TestOperator('keeper', { roles: ['secret.*@tserf'] });
const ci = new TestOperator('ci', { roles: ['deploy.*@tserf'] });
const bob = new TestOperator('bob');

const accept = '-new-recipients=accept';
const timeoutMs = 180_000;

/**
 * Each test has its own app, which records its secrets at each start and is unhealthy if `TOKEN` is
 * `wrong`.
 */
function appsIn(dir: string, ...names: readonly string[]) {
  const app = (name: string) => ({
    dir: join(dir, name),
    after: `echo "$TOKEN$A$B" >> ${join(dir, `${name}.starts`)}`,
    health: 'test "$TOKEN" != wrong',
    health_timeout: '1ms',
    healthy_for: '1ms',
  });
  return { apps: Object.fromEntries(names.map((name) => [name, app(name)])) };
}

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await TestCluster.start(plugin, {
    nodes: [{ name: 'balancer', options: {} }, 'web-1'],
    optionsFor: ({ name, dir }) =>
      name === 'web-1'
        ? appsIn(dir, 'roles', 'shop', 'known', 'gone', 'killed', 'racing', 'lied', 'busy', 'large')
        : appsIn(dir, 'shop'),
    operators: [ada, keeper, ci, bob],
    // Use `lan`, because with the `local` profile, members on a busy machine declare each other
    // failed.
    config: { profile: 'lan' },
  });
  // Warm up first. The first claim loads the age library and signs the key, which can time out on a
  // busy machine.
  const askForKeys = () =>
    cluster.node('balancer').call(secretsProtocol.requests.keys, { resource: 'shop', to: {} });
  await waitFor(async () => expect((await askForKeys()).claims).toHaveLength(1), timeoutMs);
}, timeoutMs);
afterAll(() => cluster.stop());

type Relay = (name: string, send: () => Promise<unknown>) => Promise<unknown>;

/** Runs a command. `relay` stands between it and the agent. */
function secret(
  line: string,
  { input = '', signer = ada } = {},
  relay: Relay = (_, send) => send(),
) {
  const env = cluster.node('balancer').env(signer);
  return invokeCommand(secretCommand, line.split(' '), {
    env,
    input: Buffer.from(input),
    async connect({ address, authKey }) {
      const client = await Client.connect({ address, authKey });
      const call = client.call.bind(client);
      const relayed = (...args: Parameters<Client['call']>) =>
        relay(args[0].name, () => call(...args));
      return Object.assign(client, { call: relayed });
    },
  });
}

async function namesOf(app: string): Promise<string[]> {
  const { stdout } = await secret(`list ${app}`);
  return stdout.match(/^[A-Z]+(?= )/gm) ?? [];
}

function deploy(...args: string[]) {
  return invokeCommand(deployCommand, args, { env: cluster.node('balancer').env(ada) });
}

async function release(app: string): Promise<void> {
  const dir = testDir();
  writeFileSync(join(dir, 'file'), app);
  expect(await deploy(app, '1', dir)).toMatchObject({ code: 0 });
}

function startsOn({ dir }: TestNode, app: string): string[] {
  const file = join(dir, `${app}.starts`);
  return existsSync(file) ? readFileSync(file, 'utf8').split('\n').slice(0, -1) : [];
}

const exitsWith = (code: number, text: string) => ({ code, stdout: expect.stringContaining(text) });

test.each([
  ['set shop TOKEN=swordfish', 'a value must not be an argument'],
  ['set shop A B', 'to set several, use -env-file'],
  ['set shop PATH', 'PATH is reserved'],
  ['set shopp A', "no node has an app 'shopp'"],
  ['unset shop NONE', 'shop has no secret NONE'],
  ['set shop A', 'confirm the new recipients in a terminal (as with "tserf secret grant shop")'],
])('secret %s says: %s', { timeout: timeoutMs }, async (line, message) => {
  const { code, stdout, stderr } = await secret(line, { input: 'swordfish' });
  expect({ code, stdout: stdout + stderr }).toEqual(exitsWith(1, message));
  expect(stdout + stderr).not.toContain('swordfish');
});

test("the role for the app's secrets is enough, and -no-restart only stores them", {
  timeout: timeoutMs,
}, async () => {
  await release('roles');
  const set = (signer: TestOperator, flag = accept) =>
    secret(`set roles TOKEN ${accept} ${flag}`, { input: 'swordfish', signer });

  expect(await set(ci)).toMatchObject(exitsWith(1, 'can sign for secret.roles/secrets@tserf'));
  expect(await secret('list roles')).toMatchObject(exitsWith(0, 'roles has no secrets'));

  expect(await set(keeper, '-no-restart')).toMatchObject(exitsWith(0, 'deploy restart roles'));
  expect(await deploy('status', 'roles')).toMatchObject(exitsWith(1, 'secret TOKEN changed'));
  expect((await secret('list roles')).stdout).toMatch(/^TOKEN +keeper +.* ago\n$/);
  expect(startsOn(cluster.node('web-1'), 'roles')).toEqual(['']);

  expect(await secret('set roles A', { input: '-a', signer: keeper })).toMatchObject({ code: 0 });
  expect(startsOn(cluster.node('web-1'), 'roles')).toEqual(['', 'swordfish-a']);
});

test('a command that dies after its first signature changes all values or none', {
  timeout: timeoutMs,
}, async () => {
  const web = cluster.node('web-1');
  const setAndDie = (input: string) =>
    secret(`set killed -env-file=- ${accept}`, { input }, async (name, send) => {
      const reply = await send();
      if (name === 'start') throw new CommandError('killed');
      return reply;
    });
  const results = async () => {
    const { stdout } = await invokeCommand(history, [], { env: web.env() });
    return stdout.match(/(?<=secret set killed .*)(succeeded|failed)/g)?.sort();
  };
  await release('killed');

  await setAndDie('A=a\nB=b\nTOKEN=t');
  await waitFor(async () => expect(await results()).toEqual(['succeeded']), timeoutMs);
  expect(await namesOf('killed')).toEqual(['A', 'B', 'TOKEN']);

  await setAndDie('A=x\nTOKEN=wrong');
  await waitFor(async () => expect(await results()).toContain('failed'), timeoutMs);
  expect(await deploy('restart', 'killed')).toMatchObject({ code: 0 });
  expect(startsOn(web, 'killed')).toEqual(['', 'tab', 'wrongxb', 'tab', 'tab']);
});

test('a command that is overtaken after signing keeps the other change', {
  timeout: timeoutMs,
}, async () => {
  await release('racing');
  let other: Promise<unknown> | undefined;
  const overtaken = await secret(`set racing A ${accept}`, { input: 'a' }, async (name, send) => {
    if (name === 'start') other ??= secret('set racing B', { input: 'b' });
    await other;
    return send();
  });
  expect([overtaken, await other]).toMatchObject([{ code: 0 }, { code: 0 }]);
  expect(startsOn(cluster.node('web-1'), 'racing')).toEqual(['', 'b', 'ab']);

  const both = await Promise.all([
    secret('unset racing A'),
    secret('set racing TOKEN', { input: 't' }),
  ]);
  expect(both).toMatchObject([{ code: 0 }, { code: 0 }]);
  expect(startsOn(cluster.node('web-1'), 'racing').at(-1)).toBe('tb');
});

test('an agent cannot make a command sign old, missing or other files', {
  timeout: timeoutMs,
}, async () => {
  const read = () =>
    cluster.node('balancer').call(secretsProtocol.requests.secrets, { app: 'lied' });
  const none = await read();
  const first = await secret(`set lied A ${accept}`, { input: 'leaked' });
  expect(first.stderr).toContain('only the hooks of lied receive its secrets');
  const old = await read();
  await secret('set lied A', { input: 'rotated' });
  const newest = await read();

  for (const [lie, message] of [
    [none, 'web-1 did not confirm'],
    [old, 'web-1 did not confirm'],
    [{ ...newest, files: old.files }, 'do not trust this agent'],
    [{ ...newest, files: [] }, 'do not trust this agent'],
  ] as const) {
    const relay: Relay = async (name, send) => (name === 'secrets' ? lie : send());
    expect(await secret('set lied B', { input: 'b' }, relay)).toMatchObject(exitsWith(1, message));
  }
  expect(await deploy('rollback', 'lied/secrets')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('cannot be rolled back: change it with "tserf secret"'),
  });
  expect(await deploy('restart', 'lied/secrets')).toMatchObject({ code: 1 });
  expect(await read()).toEqual(newest);

  const amnesic: Relay = async (name, send) => (name === 'secrets' ? none : send());
  expect(await secret('list lied', {}, amnesic)).toMatchObject(exitsWith(1, 'cannot tell'));

  expect(await deploy('forget', 'lied/secrets')).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('Add -yes'),
  });
  expect(await read()).toEqual(newest);
  expect(await deploy('forget', 'lied/secrets', '-yes')).toMatchObject({ code: 0 });
  expect(await secret('set lied B', { input: 'b' })).toMatchObject({ code: 0 });
  expect(await namesOf('lied')).toEqual(['B']);
});

test('a bad secret is rolled back, and a grant restarts nothing', {
  timeout: timeoutMs,
}, async () => {
  const first = cluster.node('web-1');
  await release('shop');
  const failed = await secret(`set shop TOKEN ${accept}`, { input: 'wrong' });
  expect(failed).toMatchObject(exitsWith(1, 'failed on 1 node'));
  expect(await secret('list shop')).toMatchObject(exitsWith(0, 'shop has no secrets'));
  expect(await secret('set shop TOKEN', { input: 'swordfish' })).toMatchObject({ code: 0 });

  const added = await cluster.add('web-2');
  const remedy = 'run "tserf secret grant shop"';
  await waitFor(
    async () => expect(await secret('list shop')).toMatchObject(exitsWith(1, remedy)),
    timeoutMs,
  );
  const skipping = await secret('grant shop -new-recipients=skip');
  expect(skipping).toMatchObject(exitsWith(1, 'Not on web-2'));
  expect(await secret(`grant shop ${accept}`)).toMatchObject(exitsWith(0, 'now on web-2'));
  await waitFor(() => expect(startsOn(added, 'shop')).toEqual(['swordfish']), timeoutMs);
  expect(startsOn(first, 'shop')).toEqual(['', 'wrong', '', 'swordfish']);

  expect((await deploy('status')).stdout).not.toContain('shop/');
  const { stdout } = await invokeCommand(history, [], { env: first.env() });
  for (const title of ['secret set shop TOKEN', 'secret grant shop'])
    expect(stdout).toMatch(new RegExp(`ada +${title} +succeeded`));
  const views = await first.ask(kind.protocol.queries.view, {});
  expect(JSON.stringify(views)).toContain('"name":"shop"');
  expect(JSON.stringify(views)).not.toContain('"name":"shop/');
});

test('nothing changes while a live node of the app is silent', { timeout: timeoutMs }, async () => {
  const slow = await cluster.add('slow');
  slowNodes.add('slow');
  onTestFinished(() => slow.leave());

  const result = await secret(`set shop A -no-restart ${accept}`, { input: 'a' });

  expect(await namesOf('shop')).not.toContain('A');
  expect(result).toMatchObject(exitsWith(1, 'slow has shop but did not send its key'));
});

test('a status without replies does not mean that the app has no release', {
  timeout: timeoutMs,
}, async () => {
  await release('busy');

  const result = await secret(`set busy A ${accept}`, { input: 'a' }, async (name, send) =>
    name === 'status' ? { resources: [] } : send(),
  );

  expect(result).toMatchObject(exitsWith(0, 'Set A'));
  expect(result.stdout).not.toContain('no release');
});

test('a removed app keeps its secrets until they are unset', { timeout: timeoutMs }, async () => {
  const set = await secret(`set gone TOKEN ${accept}`, { input: 'swordfish' });
  expect(set).toMatchObject(exitsWith(0, 'has no release yet'));
  await release('gone');
  expect(await deploy('remove', 'gone', '-yes')).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('secrets were kept'),
  });
  expect(await secret('unset gone TOKEN')).toMatchObject({ code: 0 });
  expect(await secret('list gone')).toMatchObject(exitsWith(0, 'gone has no secrets'));
  expect(JSON.stringify(await deploy('remove', 'gone', '-yes'))).not.toContain('secrets were kept');
});

test('an expired signer cannot add a secret to an app that the nodes know', {
  timeout: timeoutMs,
}, async () => {
  const web = cluster.node('web-1');
  await release('known');
  const atMs = Date.now();
  const expiry = new Date(atMs + 2_000).toISOString().replace(/\.\d+|[-:T]/g, '');
  const file = join(web.dir, '..', 'operators');
  const expiring = bob.line.replace('@tserf"', `@tserf",valid-before="${expiry}"`);
  writeFileSync(file, readFileSync(file, 'utf8').replace(bob.line, expiring));
  await waitFor(() => Date.now() > atMs + 3_000);

  const forge = async (resource: string) => {
    const spec = seal({ resource, version: '1', atMs }, (all) =>
      bob.sign({ ...all, action: 'secret' }),
    );
    const message = { envelope: committed(spec) } as const;
    const options = { nodes: ['web-1'], timeoutMs };
    return cluster.node('balancer').ask(kind.protocol.queries.commit, message, options);
  };
  expect(await forge('known/secrets')).toMatchObject([
    { output: { status: 'rejected', message: expect.stringContaining('has an expiry') } },
  ]);
});

test('an env file can have 250 secrets with long names, and later changes keep them', {
  timeout: timeoutMs,
}, async () => {
  const names = Array.from({ length: 249 }, (_, index) => `SETTING_${index}`.padEnd(32, 'X'));
  const set = (input: string) => secret(`set large -env-file=- ${accept}`, { input });

  const longer = names.map((name) => `${name}${name}=a\n`).join('');
  expect(await set(longer)).toMatchObject(exitsWith(1, 'split the file'));
  expect(await set(names.map((name) => `${name}=a\n`).join(''))).toMatchObject({ code: 0 });
  expect(await set('A=a')).toMatchObject({ code: 0 });
  await release('large');

  expect(startsOn(cluster.node('web-1'), 'large')).toEqual(['a']);
  expect(await set('B=b')).toMatchObject(exitsWith(1, 'at most 250 secrets'));
});
