// @module-tag ci
import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TestCluster, TestOperator, waitFor } from '@tserf/agent/testing';
import { invokeCommand } from '@tserf/command/testing';
import { expect, onTestFinished, test, vi } from 'vitest';
import { command as deployCommand } from '../../../src/deploy/commands/index.js';
import { command as secretCommand } from '../../../src/deploy/commands/secret/index.js';
import plugin from '../../../src/deploy/index.js';
import { testDir } from '../../shared/files.js';

const timeoutMs = 180_000;
vi.setConfig({ testTimeout: timeoutMs });

const ada = new TestOperator('ada');

/** Starts the only node of a cluster, whose app `shop` records its secret at each start. */
async function startNode() {
  const starts = join(testDir(), 'starts');
  const shop = { dir: testDir(), after: `echo "$DEPLOY_VERSION:$TOKEN" >> ${starts}` };
  const options = { apps: { shop } };
  const cluster = await TestCluster.start(plugin, { nodes: ['web'], options, operators: [ada] });
  onTestFinished(() => cluster.stop());
  const node = cluster.node('web');
  const run = (...args: string[]) => invokeCommand(deployCommand, args, { env: node.env(ada) });
  return {
    node,
    run,
    starts: () => (existsSync(starts) ? readFileSync(starts, 'utf8').trim().split('\n') : []),
    deploy(version: string) {
      const dir = testDir();
      writeFileSync(join(dir, 'file'), version);
      return run('shop', version, dir);
    },
    async setSecret(value: string) {
      const flags = ['-new-recipients=accept', `-recipients=${join(testDir(), 'keys')}`];
      const given = { env: node.env(ada), input: Buffer.from(value) };
      const done = await invokeCommand(secretCommand, ['set', 'shop', 'TOKEN', ...flags], given);
      expect(done).toMatchObject({ code: 0 });
    },
    list: () => invokeCommand(secretCommand, ['list', 'shop'], { env: node.env(ada) }),
    async lose(...paths: string[]) {
      await node.stop();
      for (const path of paths)
        rmSync(join(node.dir, '.agent/data/web', path), { recursive: true });
      await node.start();
    },
  };
}

const refusal = (text: string) => ({ code: 1, stdout: expect.stringContaining(text) });

test('a node that has lost data_dir warns, and deploys nothing until the secrets are set again', async () => {
  const { node, deploy, setSecret, lose, starts } = await startNode();
  await setSecret('swordfish');
  await deploy('1');

  await lose('.');

  expect(await deploy('2')).toMatchObject(refusal('has run with secrets, which are lost'));
  await waitFor(() => expect(node.log.join()).toContain('[lost-secrets]'), timeoutMs);
  await setSecret('marlin');
  expect(await deploy('2')).toMatchObject({ code: 0 });
  expect(starts()).toEqual(['1:swordfish', '2:marlin']);
});

test('secrets whose spec is lost everywhere are recovered from the journal', async () => {
  const { deploy, setSecret, list, lose, starts } = await startNode();
  await setSecret('swordfish');
  await deploy('1');

  await lose('deploy/rollouts/specs.json');

  expect(await list()).toMatchObject({ code: 0, stdout: expect.stringMatching(/^TOKEN +ada/) });
  expect(await deploy('2')).toMatchObject({ code: 0 });
  expect(starts()).toEqual(['1:swordfish', '2:swordfish']);
});

test('a node with values but no spec for them names them, and deploys nothing', async () => {
  const { deploy, setSecret, list, lose, starts } = await startNode();
  await setSecret('swordfish');
  await deploy('1');

  await lose('deploy/rollouts');

  const text = /secrets that the cluster has no record of.* for TOKEN/;
  expect(await list()).toMatchObject({ code: 1, stdout: expect.stringMatching(text) });
  expect(await deploy('2')).toMatchObject({ code: 1, stdout: expect.stringMatching(text) });
  await setSecret('marlin');
  expect(await deploy('2')).toMatchObject({ code: 0 });
  expect(starts().at(-1)).toBe('2:marlin');
});

test('a node that still has its settings names the lost secrets, which can be forgotten', async () => {
  const { deploy, run, setSecret, lose, starts } = await startNode();
  await setSecret('swordfish');
  await deploy('1');

  await lose('deploy/rollouts', 'deploy/secrets-shop.json');

  expect(await deploy('2')).toMatchObject(refusal('"tserf secret set shop" for TOKEN'));
  expect(await run('forget', 'shpo/secrets', '-yes')).toMatchObject({ code: 1 });
  expect(await run('forget', 'shop/secrets', '-yes')).toMatchObject({ code: 0 });
  expect(await deploy('2')).toMatchObject({ code: 0 });
  expect(starts()).toEqual(['1:swordfish', '2:']);
});

test('a data_dir from before the first secret does not start the app without it', async () => {
  const { node, deploy, setSecret, starts } = await startNode();
  const data = join(node.dir, '.agent/data/web');
  const backup = testDir();
  await deploy('1');
  await node.stop();
  cpSync(data, backup, { recursive: true });
  await node.start();
  await setSecret('swordfish');

  await node.stop();
  rmSync(data, { recursive: true });
  cpSync(backup, data, { recursive: true });
  await node.start();

  expect(await deploy('2')).toMatchObject(refusal('from before they were set'));
  await setSecret('marlin');
  expect(await deploy('2')).toMatchObject({ code: 0 });
  expect(starts()).toEqual(['1:', '1:swordfish', '1:marlin', '2:marlin']);
});

test("an app with 'dir' that never had secrets needs no data_dir", async () => {
  const { deploy, lose } = await startNode();
  await deploy('1');

  await lose('.');

  expect(await deploy('2')).toMatchObject({ code: 0 });
});
