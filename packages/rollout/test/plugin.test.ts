// @module-tag ci
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { readInventory } from '@tserf/agent/experimental';
import { defineProtocol, TserfError, z } from '@tserf/agent/plugin';
import { TestCluster, TestHandler, TestOperator, waitFor } from '@tserf/agent/testing';
import { text } from '@tserf/command';
import { invokeCommand } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { command as history } from '../src/commands/history.js';
import { defineRolloutCommand, FileSet } from '../src/commands.js';
import {
  defineRolloutKind,
  defineRolloutPlugin,
  type Rollouts,
  sha256Schema,
} from '../src/index.js';
import { RolloutKey } from '../src/protocol/rollout-key.js';
import { Operator, readProgress, readStatus, requestsOf } from '../src/protocol.js';

const kind = defineRolloutKind({
  plugin: 'banners',
  command: 'banner',
  noun: 'banner',
  content: z.strictObject({ color: z.enum(['red', 'blue']), manifest: sha256Schema }),
});

const plugin = defineRolloutPlugin({
  kind,
  options: z.strictObject({ dir: z.string() }),
  files: { maxEntries: 1, maxBytes: 2_000_000 },
  resource: (name, { options }) => ({
    async restore(spec, step) {
      await (spec ? this.activate(spec, step) : rm(join(options.dir, name), { force: true }));
    },
    async activate(spec, step) {
      const path = join(options.dir, name);
      const [file] = await (await step.fetchFiles()).read();
      const banner = new TextDecoder().decode(file?.bytes);
      await writeFile(path, `${spec.content.color} ${banner.trim()}`);
      if (banner === 'broken') throw new Error('the banner is broken');
    },
  }),
});

const command = defineRolloutCommand(kind, {
  flags: { color: text('COLOR', 'The color.', 'red'), file: text('FILE', 'The text.', '') },
  update: ({ flags }, { limits }) => ({
    content: { color: flags.color as 'red' },
    files: FileSet.of(new Map([['banner', readFileSync(flags.file)]]), limits),
  }),
});

test('a kind with only `activate` and `restore` gets signed rollouts, files, rollback, status and history', async () => {
  const ada = new TestOperator('ada', { roles: ['banner.top@tserf'] });
  await using cluster = await TestCluster.start(plugin, {
    nodes: ['a', 'b', { name: 'other', hasPlugin: false }],
    optionsFor: ({ dir }) => ({ dir }),
    operators: [ada],
  });
  const a = cluster.node('a');
  const env = a.env(ada);
  const file = join(a.dir, 'upload');
  const run = (...args: string[]) => invokeCommand(command, args, { env });
  const update = (resource: string, version: string, content: string, ...args: string[]) => {
    writeFileSync(file, content);
    return run(resource, version, `-file=${file}`, ...args);
  };
  const banners = () =>
    ['a', 'b'].map((name) => readFileSync(join(cluster.node(name).dir, 'top'), 'utf8'));

  // The file has two chunks.
  expect(await update('top', '1', 'one'.padEnd(1_500_000))).toMatchObject({ code: 0 });
  expect(await update('top', '2', 'two', '-color=blue')).toMatchObject({ code: 0 });
  expect(banners()).toEqual(['blue two', 'blue two']);

  expect(await update('top', '3', 'broken')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('the banner is broken'),
  });
  expect(await update('top', '4', 'four', '-color=pink')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('invalid content: color'),
  });
  expect(banners()).toEqual(['blue two', 'blue two']);
  expect(await update('side', '1', 'no role')).toMatchObject({ code: 1 });
  expect(existsSync(join(a.dir, 'side'))).toBe(false);

  expect(await run('rollback', 'top')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('replace 2 with 1 on a, b:\n  tserf banner rollback top 1\n'),
    stderr: expect.stringContaining('This rollback would undo 2, which was rolled out '),
  });
  expect(await run('rollback', 'top', '2')).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(/nothing to roll back.*\n +tserf banner rollback top 1\n/s),
  });
  expect(banners()).toEqual(['blue two', 'blue two']);
  expect(await run('rollback', 'top', '1')).toMatchObject({ code: 0 });
  expect(banners()).toEqual(['red one', 'red one']);
  expect((await run('status')).stdout).toContain('top: in sync on 2 of 2 nodes');
  const { stdout } = await invokeCommand(history, ['-format=json'], { env });
  expect(JSON.parse(stdout)).toMatchObject([
    { command: 'banner', by: 'ada', version: '1', result: 'succeeded' },
    { version: '2', result: 'succeeded' },
    { version: '3', result: 'failed' },
    { action: 'rollback', version: '1', result: 'succeeded' },
  ]);
  expect(await a.ask(kind.protocol.queries.view, {}, { nodes: ['b'] })).toMatchObject([
    {
      output: {
        kind: { command: 'banner', noun: 'banner' },
        resources: [{ name: 'top', here: { version: '1' } }],
      },
    },
  ]);

  expect(await run('forget', 'top')).toMatchObject({ code: 0 });
}, 180_000);

test('a signed spec with content cannot become the desired state without a rollout', async () => {
  const ada = new TestOperator('ada');
  await using handler = await TestHandler.start(plugin, {
    options: { dir: '/' },
    operators: [ada],
  });
  const key = new RolloutKey('k'.repeat(43));
  const fields = {
    action: 'banner',
    type: 'update',
    resource: 'top',
    atMs: Date.now(),
    version: '1',
    to: {},
    by: 'ada',
    plan: { canary: 0, batch: '1', maxFailures: 0 },
    rolloutKey: key.publicKey,
  };
  const signed = (more: object) => {
    const [command = '', signature] = ada.sign({ ...fields, ...more }).split('\n');
    return { spec: { command, signature } };
  };
  const { declare, start } = kind.protocol.requests;
  const { privateKey } = key;
  const forget = signed({ type: 'forget', version: undefined, plan: undefined });
  const unsigned = { spec: { command: JSON.stringify({ ...fields, content: {} }) } };

  await expect(handler.call(declare, { envelope: signed({ content: {} }) })).rejects.toThrow(
    'requires a rollout',
  );
  await expect(handler.call(start, { envelope: forget, privateKey })).rejects.toThrow(
    'needs no rollout',
  );
  await expect(handler.call(start, { envelope: unsigned, privateKey })).rejects.toThrow('signed');
});

test('a plugin without `files` accepts no upload, and has only the option `unsigned`', async () => {
  const plain = defineRolloutPlugin({ kind, resource: () => ({ activate() {}, restore() {} }) });
  await using handler = await TestHandler.start(plain, { options: { unsigned: true } });
  const { missing, upload } = kind.protocol.requests;
  const manifest = '0'.repeat(64);

  await expect(handler.call(missing, { manifest })).rejects.toThrow('accepts no files');
  await expect(handler.call(upload, { manifest, batch: [0] })).rejects.toThrow('accepts no files');
  await expect(TestHandler.start(plain, { options: { unsigned: true, other: 1 } })).rejects.toThrow(
    'other',
  );
});

test('read-only clients get only the status and history, without the output of failed steps', () => {
  const { requests, queries } = kind.protocol;
  const calls = [...Object.values(requests), ...Object.values(queries)];

  const readable = calls.filter(({ permission }) => permission === 'read');

  expect(readable.map(({ name }) => name)).toEqual(['status', 'history']);
});

test('a kind cannot take over a reserved role or a built-in request', () => {
  const status = { permission: 'read', input: z.object({}) } as const;
  const protocol = defineProtocol({ plugin: 'banners', requests: { status } });
  const setup = () => ({ resource: () => undefined, requests: { status() {} } });

  expect(() => defineRolloutKind({ plugin: 'admin', noun: 'thing' })).toThrow(
    "invalid action 'admin'",
  );
  expect(() => defineRolloutPlugin({ kind, protocol, setup })).toThrow(
    "'status' is reserved for the built-in requests",
  );
});

test('a misspelled option is reported with a suggestion, even if the schema would drop it', async () => {
  const options = z.object({ drain: z.string().optional() });
  const lenient = defineRolloutPlugin({ kind, options, resource: () => undefined });

  const started = TestHandler.start(lenient, { options: { unsigned: true, drian: '3s' } });

  await expect(started).rejects.toThrow("did you mean 'drain'?");
});

test('the help of a command without examples has no Examples heading', async () => {
  expect(await command.help()).not.toContain('Examples');
});

const plainKind = defineRolloutKind({ plugin: 'notes', noun: 'note' });
const plainPlugin = defineRolloutPlugin({
  kind: plainKind,
  resource: () => ({ activate() {}, restore() {} }),
});

test('content that `update` returns outside of `content` is not dropped silently', async () => {
  const options = { unsigned: true };
  await using cluster = await TestCluster.start(plainPlugin, { nodes: ['a'], options });
  const mistaken = defineRolloutCommand(plainKind, { update: () => ({ color: 'red' }) as object });

  const invoked = invokeCommand(mistaken, ['top', '1'], { env: cluster.node('a').env() });

  await expect(invoked).rejects.toThrow("update returned the unknown key 'color'");
});

test("a rollback is subject to the plugin's `admit`", async () => {
  const withdrawn = new Set<string>();
  const picky = defineRolloutPlugin({
    kind: plainKind,
    resource: () => ({ activate() {}, restore() {} }),
    admit({ version }) {
      if (withdrawn.has(version)) throw new TserfError('INVALID', `${version} was withdrawn`);
    },
  });
  await using cluster = await TestCluster.start(picky, {
    nodes: ['a'],
    options: { unsigned: true },
  });
  const run = (line: string) =>
    invokeCommand(defineRolloutCommand(plainKind), line.split(' '), {
      env: cluster.node('a').env(),
    });
  await run('top 1');
  await run('top 2');

  withdrawn.add('1');
  expect(await run('rollback top 1')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('1 was withdrawn'),
  });
  expect((await run('status')).stdout).toContain('a  2');

  withdrawn.clear();
  expect(await run('rollback top 1 -no-queue')).toMatchObject({ code: 0 });
});

test('a rollout to all members reports those that are down', async () => {
  await using cluster = await TestCluster.start(plainPlugin, {
    nodes: ['a', 'b'],
    options: { unsigned: true },
  });
  const a = cluster.node('a');
  await cluster.node('b').stop();
  await waitFor(() => a.members.some(({ status }) => status === 'failed'));

  const result = await invokeCommand(defineRolloutCommand(plainKind), ['top', '1'], {
    env: a.env(),
  });

  expect(result).toMatchObject({
    code: 0,
    stderr: 'Could not reach b. If it has the plugin, it will catch up later.\n',
  });
});

test('a paused rollout can be canceled or promoted through any agent, and blocks others', async () => {
  const ada = new TestOperator('ada');
  await using cluster = await TestCluster.start(plainPlugin, {
    nodes: ['a', 'b'],
    operators: [ada],
  });
  const notes = defineRolloutCommand(plainKind);
  const run = (node: string, line: string) =>
    invokeCommand(notes, line.split(' '), { env: cluster.node(node).env(ada) });
  const call = (request: never, input: never) => cluster.node('a').client.call(request, input);
  const requests = requestsOf(plainKind.protocol, call as never);
  const isPaused = async () => {
    const rollout = (await readStatus(requests.status))[0]?.nodes[0]?.leasedTo;
    return (
      rollout !== undefined && (await readProgress(requests, rollout))?.pausedUntilMs !== undefined
    );
  };

  const canceled = run('a', 'top 1 -pause-after-canary');
  await waitFor(isPaused);
  expect(await run('b', 'top 2 -no-queue')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('"notes top 1" by ada is ahead in the queue'),
  });
  expect(await run('b', 'cancel top')).toMatchObject({ code: 0 });
  expect(await canceled).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('top 1 was canceled by ada; 1 node rolled back'),
  });

  const promoted = run('a', 'top 2 -pause-after-canary');
  await waitFor(isPaused);
  const queued = run('b', 'top 3');
  expect(await run('b', 'promote top')).toMatchObject({ code: 0 });
  expect(await Promise.all([promoted, queued])).toMatchObject([{ code: 0 }, { code: 0 }]);
  expect((await run('a', 'status')).stdout).toBe('top: in sync on 2 of 2 nodes\n  a  3\n  b  3\n');
}, 120_000);

test('a resource is not checked while its service has no release, and its rollout succeeds', async () => {
  const check = () => Promise.reject(new Error('nothing listens'));
  const health = { timeoutMs: 0, healthyForMs: 0, check, output: async () => '' };
  const app = { service: 'shop', activate() {}, restore() {}, isEmpty: () => true };
  const withApp = defineRolloutPlugin({
    kind: plainKind,
    resourceNames: () => ['app'],
    resource: (name) =>
      name === 'app' ? app : { service: 'shop', activate() {}, restore() {}, health },
  });
  const options = { unsigned: true };
  await using cluster = await TestCluster.start(withApp, { nodes: ['a'], options });
  const env = cluster.node('a').env();

  const result = await invokeCommand(defineRolloutCommand(plainKind), ['file', '1'], { env });

  expect(result.stdout).toContain('file 1 succeeded on 1 node');
});

test('a desired version is found with its own content, whatever a node has retained', async () => {
  let find: Rollouts['find'] | undefined;
  const outdated = defineRolloutPlugin({
    kind: plainKind,
    setup(_, rollouts) {
      find = rollouts.find;
      return { resource: () => ({ activate() {}, restore() {}, find: () => ({ color: 'red' }) }) };
    },
  });
  const options = { unsigned: true };
  await using cluster = await TestCluster.start(outdated, { nodes: ['a'], options });
  const blue = defineRolloutCommand(plainKind, { update: () => ({ content: { color: 'blue' } }) });

  await invokeCommand(blue, ['top', '2'], { env: cluster.node('a').env() });

  expect((await find?.('top', '2'))?.content).toEqual({ color: 'blue' });
  expect((await find?.('top', '1'))?.content).toEqual({ color: 'red' });
});

test('the other members learn which service a background service belongs to', async () => {
  const withWorker = defineRolloutPlugin({
    kind: plainKind,
    setup: () => ({
      resourceNames: () => ['shop.example.com', 'shop.worker'],
      resource: (service) => ({ service, activate() {}, restore() {}, isEmpty: () => true }),
      serviceOwners: () => new Map([['shop.worker', 'shop']]),
    }),
  });
  const nodes = ['a', { name: 'other', hasPlugin: false }];
  await using cluster = await TestCluster.start(withWorker, { nodes, options: { unsigned: true } });

  const owners = async () => {
    const [a] = await readInventory(cluster.node('other').client);
    return a?.services.map(({ name, owner }) => [name, owner]);
  };

  await expect.poll(owners, { timeout: 30_000 }).toEqual([
    ['shop.example.com', undefined],
    ['shop.worker', 'shop'],
  ]);
});

test('a member without the plugin learns of a stop, and of the start that ends it', async () => {
  const running = new Set<string>();
  const stoppable = defineRolloutPlugin({
    kind: plainKind,
    resource: (service) => ({
      service,
      activate: () => void running.add(service),
      restore() {},
      stop: async () => running.clear(),
      isEmpty: () => !running.has(service),
    }),
  });
  const nodes = ['a', { name: 'other', hasPlugin: false }];
  await using cluster = await TestCluster.start(stoppable, { nodes, options: { unsigned: true } });
  const { client } = cluster.node('a');
  const requests = requestsOf(plainKind.protocol, (request, input) => client.call(request, input));
  const operator = new Operator({ requests, by: 'ada' });
  const pace = [{ canary: 0, batch: '1', maxFailures: 0 }, { waits: true }] as const;
  const seen = async () => (await readInventory(cluster.node('other').client))[0]?.services[0];
  const soon = { timeout: 30_000 };
  const update = { type: 'update', resource: 'shop', version: '1', content: {}, to: {} } as const;
  const rollout = await operator.submit(update, ...pace);
  await expect.poll(() => readProgress(requests, rollout), soon).toHaveProperty('end.result');

  await operator.stop('shop');

  expect(await requests.stopOutcome({ resource: 'shop' })).toEqual([{ name: 'a' }]);
  await expect.poll(seen, soon).toMatchObject({ condition: 'empty', stop: { by: 'ada' } });
  const stoppedMs = (await seen())?.stop?.atMs ?? Number.NaN;
  await operator.submit({ type: 'start', resource: 'shop' }, ...pace);
  await expect.poll(async () => (await seen())?.startedMs ?? 0, soon).toBeGreaterThan(stoppedMs);
});

test.for(['a', 'c'])('no node changes if %s does not know a part of the content', async (old) => {
  const activated: string[] = [];
  const colors = defineRolloutKind({ plugin: 'colors', noun: 'color' });
  const knownContent = (node: string) =>
    z.object(node === old ? { color: z.string() } : { color: z.string(), shade: z.string() });
  await using cluster = await TestCluster.start(
    defineRolloutPlugin({
      kind: colors,
      resource: (_name, { self }) => ({
        knownContent: knownContent(self.name),
        activate: () => void activated.push(self.name),
        restore() {},
      }),
    }),
    { nodes: ['a', 'b', 'c'], options: { unsigned: true } },
  );
  const paint = defineRolloutCommand(colors, {
    flags: {},
    update: () => ({ content: { color: 'red', shade: 'dark' } }),
  });

  const env = cluster.node('b').env();
  const result = await invokeCommand(paint, ['wall', '1', '-max-failures=1'], { env });

  expect(result).toMatchObject({
    code: 1,
    stdout: expect.stringMatching(`${old} runs tserf \\S+, and does not support 'shade'`),
  });
  expect(activated).toEqual([]);
});
