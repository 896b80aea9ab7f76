// @module-tag ci
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { TestCluster, TestOperator } from '@tserf/agent/testing';
import { expect, test, vi } from 'vitest';
import deploy from '../../src/deploy/index.js';
import { run } from '../rollout-commands/run.js';
import { testDir } from '../shared/files.js';

const ada = new TestOperator('ada');
const patience = { timeout: 60_000, interval: 200 };

test('a server that has shut down still counts, so a deploy does not take down the other one', async () => {
  const root = testDir();
  const source = testDir();
  writeFileSync(join(source, 'index.html'), 'shop');
  const nodes = ['a', 'b'].map((name) => ({
    name,
    options: { apps: { shop: { dir: join(root, name) } } },
  }));
  await using cluster = await TestCluster.start(deploy, { nodes, operators: [ada] });
  const tserf = (...args: string[]) => run(args, { env: cluster.node('a').env(ada) });
  expect(await tserf('deploy', 'shop', '1', source)).toMatchObject({ code: 0 });

  await cluster.node('b').leave({ isTemporary: true });
  await vi.waitFor(async () => {
    expect((await tserf('deploy', 'status')).stdout).toMatch(/b .*it has shut down/);
  }, patience);
  const { code, stdout, stderr } = await tserf('deploy', 'shop', '2', source);

  expect(stdout + stderr).toContain('a is the last node that serves shop');
  expect(code).toBe(1);
  expect(await tserf('deploy', 'shop', '2', source, '-allow-downtime')).toMatchObject({ code: 0 });
}, 180_000);
