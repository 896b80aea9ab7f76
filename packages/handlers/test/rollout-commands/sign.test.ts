// @module-tag ci
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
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

/** Makes Bob's key expire on all nodes, which share one operators file. */
function expireBob({ dir }: TestNode, afterMs: number): void {
  const time = new Date(Date.now() + afterMs).toISOString().replace(/\.\d+|[-:T]/g, '');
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

test('an app and its secrets are signed again without a restart', { timeout }, async () => {
  await using cluster = await TestCluster.start(deployPlugin, {
    ...settings,
    optionsFor: ({ dir }) => {
      const after = `echo "$TOKEN" >> ${join(dir, 'starts')}`;
      return {
        apps: { shop: { dir: join(dir, 'shop'), after, health: 'true', healthy_for: '1ms' } },
      };
    },
  });
  const startsOn = ({ dir }: TestNode) => readFileSync(join(dir, 'starts'), 'utf8');
  const first = cluster.node('web-1');
  const run = cliOf(first);
  const status = () => run(ada, deploy, 'status', 'shop');
  const release = testDir();
  writeFileSync(join(release, 'file'), '');
  expireBob(first, 3_600_000);
  expect(await run(bob, secret, 'set', 'shop', 'TOKEN', accept)).toMatch(/exit 0$/);
  expect(await run(bob, deploy, 'shop', '1', release)).toMatch(/your key expires at.*exit 0$/s);

  expireBob(first, 1_000);
  await untilOutput(status, /the key of bob expired.*tserf deploy sign shop/);
  const added = await cluster.add('web-2');
  await untilOutput(status, /web-2.*1 must be signed again.*exit 1$/s);

  expect(await run(ci, deploy, 'sign', 'shop')).toMatch(
    /none of your keys can sign for secret.*shop 1, by bob: signed again\nexit 1$/s,
  );
  await untilOutput(status, /web-2.*waiting for shop\/.*must be signed again/);
  expect(existsSync(join(added.dir, 'starts'))).toBe(false);

  expect(await run(ada, deploy, 'sign', 'shop')).toMatch(/signed again\nexit 0$/);
  expect(await run(ada, secret, 'grant', 'shop', accept)).toMatch(/exit 0$/);
  await untilOutput(status, /in sync on 2 of 2 nodes.*exit 0$/s);
  expect(await status()).not.toContain('expired');
  expect(await run(ada, deploy, 'sign', 'shop')).toContain('Nothing to sign');
  expect([first, added].map(startsOn)).toEqual(['swordfish\n', 'swordfish\n']);
});

test('pushed files are signed again without their content', { timeout }, async () => {
  await using cluster = await TestCluster.start(pushPlugin, {
    ...settings,
    optionsFor: ({ dir }) => ({ root: dir, files: [{ path: '/key' }, { path: '/conf/**' }] }),
  });
  const first = cluster.node('web-1');
  const run = cliOf(first);
  const dir = testDir();
  const file = join(dir, 'a');
  writeFileSync(file, 'text');
  expect(await run(bob, push, file, '-path=/key', '-secret', accept)).toMatch(/exit 0$/);
  expect(await run(bob, push, dir, '-path=/conf/')).toMatch(/exit 0$/);
  expireBob(first, 1_000);
  await untilOutput(() => run(ada, push, 'status', '/key'), /tserf push sign \/key/);

  for (const path of ['/key', '/conf/'])
    expect(await run(ada, push, 'sign', path)).toMatch(/by bob: signed again\nexit 0$/);

  expect(await run(ada, push, 'status')).not.toContain('expired');
  const added = await cluster.add('web-2');
  await waitFor(() => existsSync(join(added.dir, 'conf/a')), timeout / 3);
});
