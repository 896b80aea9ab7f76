import { TestCluster, TestOperator, waitFor } from '@tserf/agent/testing';
import { invokeCommand } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { defineRolloutCommand } from '../src/commands.js';
import { defineRolloutKind, defineRolloutPlugin } from '../src/index.js';

test('a resource that cannot be created is refused, and does not stop the others', async () => {
  const kind = defineRolloutKind({ plugin: 'flags', noun: 'flag' });
  const plugin = defineRolloutPlugin({
    kind,
    resourceNames: () => ['broken'],
    resource(name) {
      if (name === 'broken') throw new Error('its settings are invalid');
      return name === 'intact' ? { activate() {}, restore() {} } : undefined;
    },
  });
  const ada = new TestOperator('ada', { roles: ['flags.*@tserf'] });
  await using cluster = await TestCluster.start(plugin, { nodes: ['a'], operators: [ada] });
  const env = cluster.node('a').env(ada);
  const update = (name: string) => invokeCommand(defineRolloutCommand(kind), [name, '1'], { env });

  expect(await update('broken')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('a says: its settings are invalid'),
  });
  expect(await update('unknown')).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('a says: this node has no flag unknown'),
  });
  expect(await update('intact')).toMatchObject({ code: 0 });
});

test('a resource that throws is reported, does not hold up the others, and recovers', {
  tags: ['ci'],
}, async () => {
  const kind = defineRolloutKind({ plugin: 'flags', noun: 'flag' });
  let isBroken = false;
  const plugin = defineRolloutPlugin({
    kind,
    resourceNames: () => ['dark'],
    resource: (name) => ({
      activate(spec) {
        isBroken ||= spec?.version === '1';
      },
      restore() {},
      get service() {
        if (isBroken && name === 'dark') throw new Error('no service today');
        return undefined;
      },
    }),
  });
  const ada = new TestOperator('ada', { roles: ['flags.*@tserf'] });
  await using cluster = await TestCluster.start(plugin, { nodes: ['a'], operators: [ada] });
  const node = cluster.node('a');
  const update = (version: string, name = 'dark') =>
    invokeCommand(defineRolloutCommand(kind), [name, version], { env: node.env(ada) });
  const problem = async () => (await node.client.handlers())[0]?.problem ?? '';

  const interrupted = update('1');
  await waitFor(async () => expect(await problem()).toContain('dark: no service today'), 60_000);
  expect(node.log.join('\n')).toContain('throwing-plugin.test.ts');
  expect(await update('2', 'light')).toMatchObject({ code: 0 });
  isBroken = false;
  await interrupted;

  expect(await update('2')).toMatchObject({ code: 0 });
  await waitFor(async () => expect(await problem()).toBe(''), 60_000);
});

test('a health check that throws synchronously is run again', async () => {
  const kind = defineRolloutKind({ plugin: 'flags', noun: 'flag' });
  let isBroken = false;
  const health = {
    timeoutMs: 1_000,
    healthyForMs: 0,
    output: async () => '',
    check() {
      if (isBroken) throw new Error('no check today');
      return Promise.resolve({});
    },
  };
  const plugin = defineRolloutPlugin({
    kind,
    resource: () => ({ activate() {}, restore() {}, health }),
  });
  const ada = new TestOperator('ada', { roles: ['flags.*@tserf'] });
  await using cluster = await TestCluster.start(plugin, { nodes: ['a', 'b'], operators: [ada] });
  const run = (...args: string[]) =>
    invokeCommand(defineRolloutCommand(kind), args, { env: cluster.node('a').env(ada) });
  await run('dark', '1');

  isBroken = true;
  const { stdout } = await run('status');
  isBroken = false;

  expect(await run('status')).toMatchObject({ code: 0 });
  expect(stdout).toContain('its health check is failing: no check today');
});

test.for([
  ['isEmpty', 'cannot tell whether it is installed: no answer today'],
  ['isStale', 'cannot tell whether it needs a restart: no answer today'],
  ['warning', 'no answer today'],
] as const)('the status reports an error of %s', async ([hook, warning]) => {
  const kind = defineRolloutKind({ plugin: 'flags', noun: 'flag' });
  let isActive = false;
  const resource = {
    activate() {
      isActive = true;
    },
    restore() {},
    isEmpty: () => !isActive,
    [hook]() {
      if (isActive) throw new Error('no answer today');
      return hook === 'isEmpty' || undefined;
    },
  };
  const plugin = defineRolloutPlugin({ kind, resource: () => resource });
  const ada = new TestOperator('ada', { roles: ['flags.*@tserf'] });
  await using cluster = await TestCluster.start(plugin, { nodes: ['a'], operators: [ada] });
  const run = (...args: string[]) =>
    invokeCommand(defineRolloutCommand(kind), args, { env: cluster.node('a').env(ada) });
  await run('dark', '1');

  expect((await run('status')).stdout).toContain(warning);
});
