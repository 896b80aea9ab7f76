// @module-tag ci
import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { defineCall, defineHandler, z } from '../../src/plugin.js';
import { TestCluster, TestOperator, waitFor } from '../../src/testing/index.js';
import { backup, protocol } from './backup.js';

const ada = new TestOperator('ada');
const operators = [ada];
const { run, broken } = protocol.queries;

test('plugin instances query each other, accept signed queries and report services', async () => {
  await using cluster = await TestCluster.start(backup, {
    nodes: ['a', { name: 'b', options: { label: 'own' } }, { name: 'c', hasPlugin: false }],
    optionsFor: ({ name }) => ({ label: `of ${name}` }),
    operators,
  });
  const a = cluster.node('a');
  const b = cluster.node('b');

  expect(await a.call(protocol.requests.census, {})).toEqual(['a: of a', 'b: own', 'c: NO_PLUGIN']);

  expect(await a.ask(run, {}, { nodes: ['b'] })).toMatchObject([{ code: 'REFUSED' }]);
  expect(await a.ask(run, {}, { signer: ada })).toMatchObject([
    { from: 'a', output: 'db by ada' },
    { from: 'b', output: 'db by ada' },
    { from: 'c', code: 'NO_PLUGIN' },
  ]);
  expect(b.auditLog.map(({ result }) => result)).toEqual(['refused', 'accepted', 'succeeded']);
  expect(b.timeline).toMatchObject([{ title: 'Backed up db', by: 'ada' }]);
  expect(b.handler.counters).toEqual({ runs: 1 });

  await a.tell(broken, { volume: 'logs' }, { nodes: ['b'] });
  await waitFor(() => a.members.some(({ name, tags }) => name === 'b' && tags['down'] === 'logs'));
  expect(await b.services()).toMatchObject([{ name: 'logs', state: 'down' }]);
});

test('a node is reconfigured, leaves, and comes back with its data', async () => {
  const cluster = await TestCluster.start(backup, { nodes: ['a', 'b'], operators });
  onTestFinished(() => cluster.stop());
  const a = cluster.node('a');
  const b = cluster.node('b');
  const signed = { nodes: ['b'], signedCommand: await ada.signCall(run, {}) };
  expect(await a.ask(run, {}, signed)).toMatchObject([{ status: 'ok' }]);

  await expect(b.reconfigure({ lable: 'new' })).rejects.toThrow("did you mean 'label'?");
  await b.reconfigure({ label: 'new' });
  await b.leave();
  await waitFor(() => a.members.some(({ status }) => status === 'left'));
  expect(() => b.client).toThrow("the node 'b' is stopped");
  await b.start();

  expect(await a.call(protocol.requests.census, {})).toEqual(['a: none', 'b: new']);
  expect(await a.ask(run, {}, signed)).toMatchObject([{ code: 'REFUSED' }]);
  await cluster.stop();
  expect(existsSync(b.dir)).toBe(false);
});

test('a handler with signed: true gets only the events that an operator has signed', async () => {
  const seen: string[] = [];
  const watcher = defineHandler({
    name: 'watcher',
    onUser: ({ text, signer }) => void seen.push(`${text} by ${signer}`),
  });
  const entry = { signed: true };
  await using cluster = await TestCluster.start(watcher, { nodes: ['a'], operators, entry });
  const { client } = cluster.node('a');

  await client.event('restart', 'forged');
  await client.event('restart', ada.signPayload('event', 'restart', 'shop'));

  await waitFor(() => expect(seen).toEqual(['shop by ada']));
});

test('an event without a name does not escape a role that excludes all events', async () => {
  const seen: string[] = [];
  const watcher = defineHandler({
    name: 'watcher',
    onUser: ({ signer }) => void seen.push(`by ${signer}`),
  });
  const bob = new TestOperator('bob', { roles: ['*@tserf', '!event.*@tserf'] });
  const options = { nodes: ['a'], operators: [ada, bob], entry: { signed: true } };
  await using cluster = await TestCluster.start(watcher, options);
  const { client } = cluster.node('a');

  await client.event('', bob.signPayload('event', ''));
  await client.event('restart', ada.signPayload('event', 'restart'));

  await waitFor(() => expect(seen).toContain('by ada'));
  expect(seen).toEqual(['by ada']);
});

test('a plugin that is given by its path can run in a thread', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const file = join(dir, 'plugin.mjs');
  writeFileSync(
    file,
    `import { isMainThread } from 'node:worker_threads';
    export default { name: 'p', onUser() {}, setup: ({ log }) => log.info('main: ' + isMainThread) };`,
  );

  await using cluster = await TestCluster.start(file, { nodes: ['a'], entry: { thread: true } });

  expect(cluster.node('a').log).toContain('INFO agent: p: main: false');
});

test('a configuration that an agent would refuse fails startup and leaves nothing behind', async () => {
  const { exit } = process;
  let dir = '';
  const quitter = defineHandler({
    name: 'quitter',
    onUser() {},
    setup(context) {
      dir = context.dir;
      process.exit(0);
    },
  });

  await expect(TestCluster.start(backup)).rejects.toThrow("needs the 'operators' setting");
  await expect(TestCluster.start(backup, { label: 'x' } as object)).rejects.toThrow('unknown key');
  await expect(TestCluster.start(quitter, { entry: { thread: true } })).rejects.toThrow('path');
  await expect(TestCluster.start(quitter)).rejects.toThrow(/failed on 'node-1'.*process\.exit/);

  expect(dir).not.toBe('');
  expect(existsSync(dir)).toBe(false);
  expect(process.exit).toBe(exit);
});

test('OpenSSH reads the key of a test operator', () => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));

  const line = execFileSync('ssh-keygen', ['-y', '-f', ada.writeKey(dir)], { encoding: 'utf8' });

  expect(ada.line).toBe(`ada namespaces="*@tserf" ${line.trim()}`);
});

test('waitFor fails with the last error of its check', async () => {
  await expect(waitFor(() => Promise.reject(new Error('not yet')), 20)).rejects.toThrow('not yet');
  await expect(waitFor(() => false, 20)).rejects.toThrow('still false after 20 ms');
});

test("plugins and services share a network's faults", async () => {
  const whoAmI = defineCall({ name: 'who', output: z.string() });
  const stopped: string[] = [];
  const plugin = defineHandler({
    name: 'who',
    setup({ self, onRequest }) {
      onRequest(whoAmI, () => self.name);
      return { stop: () => void stopped.push(self.name) };
    },
  });
  await using cluster = await TestCluster.start(plugin, { nodes: ['a', 'b'] });
  const { network } = cluster;
  const a = cluster.node('a');
  const service = await network.start({ node: 'service' });
  const statusOfB = () => a.members.find(({ name }) => name === 'b')?.status;

  void network.loseNextResponse({ request: whoAmI });
  await expect(service.request('b', whoAmI)).rejects.toMatchObject({ mayHaveRun: true });
  await network.partition(['b']);
  expect(statusOfB()).toBe('failed');
  await network.heal();
  expect(await a.request('b', whoAmI)).toBe('b');
  await network.crash('b');
  expect([statusOfB(), cluster.node('b').isRunning, stopped]).toEqual(['failed', false, ['b']]);
  await cluster.node('b').start();
  expect(await service.request('b', whoAmI)).toBe('b');

  await cluster.stop();
  await service.closed;
});
