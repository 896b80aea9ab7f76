import { TestCluster, TestOperator } from '@tserf/agent/testing';
import { invokeCommand } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { command } from '../../src/exec/commands/index.js';
import exec from '../../src/exec/index.js';

test('output of several pages arrives whole, and a node without the plugin is reported', async () => {
  const ada = new TestOperator('ada');
  await using cluster = await TestCluster.start(exec, {
    nodes: ['a', { name: 'b', hasPlugin: false }],
    operators: [ada],
  });
  const env = cluster.node('b').env(ada);

  const { code, stdout, stderr } = await invokeCommand(command, ['--', 'seq 60000'], { env });

  expect(stdout.match(/\d+$/gm)).toEqual(
    Array.from({ length: 60_000 }, (_, line) => `${line + 1}`),
  );
  expect(stderr).toContain('b: refused: the plugin @tserf/handlers/exec does not run there');
  expect(stderr).toContain('Succeeded on 1 of 2 nodes');
  expect(code).toBe(1);
}, 60_000);
