// @module-tag ci
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readStatus } from '@tserf/agent/experimental';
import { TestCluster, TestOperator } from '@tserf/agent/testing';
import { connectToAgent, rpcTarget } from '@tserf/command/experimental';
import { invokeCommand } from '@tserf/command/testing';
import { newTickets } from '@tserf/signing';
import { expect, onTestFinished, test, vi } from 'vitest';
import { command as secretCommand } from '../../src/deploy/commands/secret/index.js';
import deploy from '../../src/deploy/index.js';
import { removalProtocol } from '../../src/deploy/removal/protocol.js';
import { run } from '../rollout-commands/run.js';
import { testDir } from '../shared/files.js';

const ada = new TestOperator('ada');
const ci = new TestOperator('ci', { roles: ['deploy.shop@tserf'] });
const patience = { timeout: 60_000 };

/**
 * Starts a cluster where version 1 of `shop` is deployed and has an uploaded file. Commands go
 * through `lb`, which has no apps.
 */
async function deployed(names: readonly string[], app: object = {}, every = '1s') {
  const root = testDir();
  const source = testDir();
  writeFileSync(join(source, 'index.html'), 'shop');
  const pathIn = (node: string, path: string) => join(root, node, path);
  const optionsOf = (node: string) => {
    const health = { command: `test -e ${pathIn(node, 'current')}`, every, failures: 1 };
    const shop = { dir: join(root, node), shared: ['uploads'], health, healthy_for: '1ms', ...app };
    return { apps: { shop } };
  };
  const cluster = await TestCluster.start(deploy, {
    nodes: [
      { name: 'lb', options: {} },
      ...names.map((name) => ({ name, options: optionsOf(name) })),
    ],
    operators: [ada, ci],
  });
  async function command(signer: TestOperator, ...args: string[]) {
    const env = cluster.node('lb').env(signer);
    const { code, stdout, stderr } = await run(['deploy', ...args], { env });
    return { code, output: stdout + stderr, stdout };
  }
  const deployShop = (...flags: string[]) => command(ci, 'shop', '1', source, ...flags);
  expect(await deployShop()).toMatchObject({ code: 0 });
  for (const name of names) writeFileSync(pathIn(name, 'current/uploads/photo'), '');
  return {
    cluster,
    command,
    deployShop,
    source,
    history: async () => (await run(['history'], { env: cluster.node('lb').env() })).stdout,
    pathIn,
    optionsOf,
    [Symbol.asyncDispose]: () => cluster.stop(),
  };
}

const failure = (text: string) => ({ code: 1, output: expect.stringContaining(text) });

test("an app with 'dir' can be neither stopped nor started, and the commands say why", async () => {
  await using site = await deployed(['a']);

  for (const verb of ['stop', 'start'])
    expect(await site.command(ci, verb, 'shop')).toMatchObject(failure("the option 'dir' on a"));

  expect(await site.command(ci, 'status', 'shop')).toMatchObject({ code: 0 });
  expect(await site.history()).not.toContain('stop');
});

test('removing an app keeps its data, is not an outage, and allows a later deploy', async () => {
  await using site = await deployed(['a'], { drain: '1s' }, '100ms');
  const { cluster, command, pathIn } = site;
  const node = cluster.node('a');

  expect(await command(ci, 'remove', 'shop')).toMatchObject(failure('add -yes'));
  expect(await command(ci, 'status', 'shop')).toMatchObject({ code: 0 });
  const flags = { 'rpc-addr': undefined, 'rpc-auth': undefined, 'rpc-timeout': undefined };
  const client = await connectToAgent(rpcTarget(flags, cluster.node('lb').env()));
  onTestFinished(() => client.close());
  const state = async () => (await readStatus(client)).status.services[0]?.state;
  await expect.poll(state, patience).toBe('ok');

  const removing = command(ci, 'remove', 'shop', '-yes');
  await expect.poll(state, patience).not.toBe('ok');
  expect(await state()).toBe('undeployed');
  const removed = await removing;

  expect(removed).toMatchObject({ code: 0 });
  expect(removed.stdout).toBe(
    `shop was removed from 1 node\n  a: its data is kept in ${pathIn('a', 'shared')}. tserf does not run this app, so stop it yourself\n`,
  );
  expect(readdirSync(pathIn('a', 'releases'))).toEqual([]);
  expect(await node.services()).toEqual([]);
  expect(node.members.find(({ name }) => name === 'a')?.tags).toEqual({ drain: 'shop' });
  expect(node.auditLog.at(-1)).toMatchObject({
    signer: 'ci',
    result: 'succeeded',
    command: expect.stringContaining('"verb":"remove"'),
  });
  expect(removed.output).toContain('Removing shop from 1 node');
  expect(await site.history()).toMatch(
    /ci +forget shop +succeeded\n.* ci +remove shop, keeping its data +succeeded on a/,
  );
  expect(await command(ci, 'rollback', 'shop', '1')).toMatchObject(
    failure('shop was removed or forgotten'),
  );
  expect(await command(ci, 'remove', 'shop', '-yes')).toMatchObject({ code: 0 });

  expect(await site.deployShop()).toMatchObject({ code: 0 });
  expect(existsSync(pathIn('a', 'current/uploads/photo'))).toBe(true);
}, 300_000);

test("deleting an app's data and secrets requires confirmation and a separate role", async () => {
  await using site = await deployed(['a'], { env: { TOKEN: 'none' } });
  const { cluster, command, pathIn } = site;
  const { ticketKey, ticketFor } = newTickets();
  const signedCommand = ci.sign({ action: 'deploy', resource: 'shop', verb: 'remove', ticketKey });
  const poll = { app: 'shop', deletesData: true, ticket: ticketFor('a'), offset: 0, signedCommand };

  const replies = await cluster
    .node('lb')
    .ask(removalProtocol.queries.remove, { ...poll, action: 'read' }, { nodes: ['a'] });

  expect(replies).toMatchObject([{ output: { end: { result: 'refused' } } }]);
  expect(await command(ci, 'remove', 'shop', '-delete-data', '-yes')).toMatchObject(
    failure('does not have the role delete-data.shop@tserf'),
  );
  expect(await command(ada, 'remove', 'shop', '-delete-data')).toMatchObject(failure('-yes'));
  expect(await command(ci, 'status', 'shop')).toMatchObject({ code: 0 });

  const secret = (...args: string[]) =>
    invokeCommand(secretCommand, args, {
      env: cluster.node('lb').env(ada),
      input: Buffer.from('swordfish'),
    });
  expect(await secret('set', 'shop', 'TOKEN', '-new-recipients=accept')).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('Warning: env TOKEN has no effect'),
  });
  const filesWithSecret = () =>
    spawnSync('grep', ['-rl', 'swordfish', cluster.node('a').dir]).stdout.toString();
  expect(filesWithSecret()).not.toBe('');

  const { stdout } = await command(ada, 'remove', 'shop', '-delete-data', '-yes', '-format=json');

  expect(JSON.parse(stdout)).toMatchObject({ ok: true, nodes: [{ name: 'a', kept_data: null }] });
  expect(await site.history()).toMatch(/ada +remove shop, deleting its data +succeeded on a/);
  expect(existsSync(pathIn('a', 'shared'))).toBe(false);
  await vi.waitFor(() => expect(filesWithSecret()).toBe(''), patience);
}, 300_000);

test('reports a node that is offline or no longer has the app configured, and finishes when rerun', {
  tags: ['nightly'],
  timeout: 300_000,
}, async () => {
  await using site = await deployed(['a', 'b', 'c']);
  const { cluster, command, pathIn } = site;
  await cluster.node('b').leave({ isTemporary: true });
  await cluster.node('c').reconfigure({});

  const partial = await command(ci, 'remove', 'shop', '-yes');

  expect(partial).toMatchObject(failure('shop was removed from 1 of 3 nodes'));
  expect(partial.stdout).toMatch(/b: .*rerun this command when the node is back/);
  expect(partial.stdout).toMatch(/c: .*restore its entry/);

  await cluster.node('b').start();
  await cluster.node('c').reconfigure(site.optionsOf('c'));
  expect(await command(ci, 'remove', 'shop', '-yes')).toMatchObject({ code: 0 });
  for (const name of ['a', 'b', 'c']) expect(readdirSync(pathIn(name, 'releases'))).toEqual([]);
});

test('refuses while a rollout of the app is running', async () => {
  const hold = join(testDir(), 'hold');
  const after = `while test -e ${hold}; do touch ${hold}-seen; sleep 0.05; done`;
  await using site = await deployed(['a'], { after });
  writeFileSync(hold, '');
  rmSync(site.pathIn('a', 'current/index.html'));
  const repair = site.deployShop();
  await vi.waitFor(() => expect(existsSync(`${hold}-seen`)).toBe(true), patience);

  const refused = await site.command(ci, 'remove', 'shop', '-yes');
  rmSync(hold);

  expect(refused).toMatchObject(failure('a rollout of shop is running'));
  expect(await repair).toMatchObject({ code: 0 });
}, 300_000);

test('suggests the app for a misspelled name', async () => {
  await using site = await deployed(['a']);

  for (const args of [
    ['remove', 'shpo'],
    ['shpo', '2', site.source],
    ['rollback', 'shpo', '1'],
    ['forget', 'shpo'],
  ])
    expect(await site.command(ada, ...args)).toMatchObject(failure('Did you mean "shop"?'));
}, 300_000);
