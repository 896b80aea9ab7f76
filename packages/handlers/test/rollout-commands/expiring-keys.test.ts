// @module-tag ci
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TestCluster, type TestNode, TestOperator, waitFor } from '@tserf/agent/testing';
import type { Command } from '@tserf/command';
import { invokeCommand } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { command as push } from '../../src/config-push/commands/index.js';
import pushPlugin from '../../src/config-push/index.js';
import { command as deploy } from '../../src/deploy/commands/index.js';
import { command as secret } from '../../src/deploy/commands/secret/index.js';
import deployPlugin from '../../src/deploy/index.js';
import { testDir } from '../shared/files.js';

const ada = new TestOperator('ada');
const bob = new TestOperator('bob');
const ci = new TestOperator('ci', { roles: ['deploy.*@tserf'] });

const accept = '-new-recipients=accept';
const timeout = 180_000;
const settings = {
  nodes: ['web-1'],
  operators: [ada, bob, ci],
  config: { profile: 'lan' },
} as const;

/** Gives Bob's key an expiry on all nodes, which share one operators file. */
function expireBob({ dir }: TestNode): void {
  const time = new Date(Date.now() + 3_600_000).toISOString().replace(/\.\d+|[-:T]/g, '');
  const expiring = bob.line.replace('@tserf"', `@tserf",valid-before="${time}"`);
  writeFileSync(join(dir, '..', 'operators'), [ada.line, ci.line, expiring].join('\n'));
}

function cliOf(node: TestNode) {
  return async (signer: TestOperator, command: Command, ...args: string[]) => {
    const options = { env: node.env(signer), input: Buffer.from('swordfish') };
    const { code, stdout, stderr } = await invokeCommand(command, args, options);
    return `${stderr}${stdout}exit ${code}`;
  };
}

const untilOutput = (run: () => Promise<string>, expected: RegExp) =>
  waitFor(async () => expect(await run()).toMatch(expected), timeout / 3);

const refused =
  /the key of bob has an expiry.*only a key without one.*use the key of ada( or ci)? instead\nexit 1$/s;

test('a key with an expiry can restart an app, but not change it', { timeout }, async () => {
  await using cluster = await TestCluster.start(deployPlugin, {
    ...settings,
    optionsFor: ({ dir }) => ({
      apps: { shop: { dir: join(dir, 'shop'), after: 'true', health: 'true', healthy_for: '1ms' } },
    }),
  });
  const node = cluster.node('web-1');
  const run = cliOf(node);
  const status = () => run(ada, deploy, 'status', 'shop');
  const release = testDir();
  writeFileSync(join(release, 'file'), '');
  expect(await run(bob, deploy, 'shop', '1', release)).toMatch(/exit 0$/);

  expireBob(node);

  await untilOutput(status, /new nodes will not get it.*the key of bob has an expiry/);
  expect(await run(bob, deploy, 'shop', '2', release)).toMatch(refused);
  expect(await run(bob, deploy, 'shop', '2', release, '-dry-run')).toMatch(refused);
  for (const command of ['forget', 'remove'])
    expect(await run(bob, deploy, command, 'shop', '-yes')).toMatch(refused);
  expect(await run(bob, secret, 'set', 'shop', 'TOKEN', accept)).toMatch(refused);
  expect(await run(bob, deploy, 'restart', 'shop')).toMatch(/exit 0$/);

  expect(await run(ci, deploy, 'shop', '1', release)).toMatch(/exit 0$/);
  expect(await status()).not.toContain('expiry');
});

test('a key with an expiry cannot push a file', { timeout }, async () => {
  await using cluster = await TestCluster.start(pushPlugin, {
    ...settings,
    optionsFor: ({ dir }) => ({ root: dir, files: [{ path: '/conf' }] }),
  });
  const node = cluster.node('web-1');
  const file = join(testDir(), 'conf');
  writeFileSync(file, 'text');

  expireBob(node);

  await untilOutput(() => cliOf(node)(bob, push, file, '-path=/conf'), refused);
});

test('a past grant needs no lasting key, since a new node gets its own', { timeout }, async () => {
  await using cluster = await TestCluster.start(deployPlugin, {
    ...settings,
    optionsFor: ({ dir }) => ({ apps: { shop: { dir: join(dir, 'shop'), after: 'true' } } }),
  });
  const node = cluster.node('web-1');
  const run = cliOf(node);
  const status = () => run(ada, deploy, 'status', 'shop');
  const release = testDir();
  writeFileSync(join(release, 'file'), '');
  expect(await run(ada, secret, 'set', 'shop', 'TOKEN', accept)).toMatch(/exit 0$/);
  expect(await run(bob, deploy, 'shop', '1', release)).toMatch(/exit 0$/);
  await cluster.add('web-2');
  await untilOutput(status, /secret grant/);
  expect(await run(bob, secret, 'grant', 'shop', accept)).toMatch(/now on web-2\nexit 0$/);
  await untilOutput(status, /in sync on 2 of 2/);

  expireBob(node);

  await untilOutput(status, /new nodes will not get it/);
  expect(await status()).not.toContain('shop/grant');
});
