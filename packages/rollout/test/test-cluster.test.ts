// @module-tag ci
// A third party's rollout plugin and its command, tested with the public test kit alone.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { z } from '@tserf/agent/plugin';
import { TestCluster, type TestNode, TestOperator, waitFor } from '@tserf/agent/testing';
import { invokeCommand } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { defineRolloutCommand } from '../src/commands.js';
import { defineRolloutKind, defineRolloutPlugin } from '../src/index.js';

const kind = defineRolloutKind({ plugin: 'flags', command: 'flag', noun: 'flag' });

const plugin = defineRolloutPlugin({
  kind,
  options: z.strictObject({ dir: z.string(), rejects: z.string().optional() }),
  resource: (name, { options }) => ({
    async activate(spec) {
      if (spec.version === options.rejects) throw new Error('rejected here');
      writeFileSync(join(options.dir, name), spec.version);
    },
    restore: (spec) => writeFileSync(join(options.dir, name), spec?.version ?? ''),
  }),
});

const command = defineRolloutCommand(kind, {
  description: 'Rolls out a feature flag.',
  flags: {},
  update: () => ({ content: {} }),
});

const versionOn = ({ dir }: TestNode) => readFileSync(join(dir, 'beta'), 'utf8');

// When run from source, each of the four agents takes seconds to start on a busy machine.
test('a signed rollout reaches three nodes, rolls back when one fails, and reaches a new node', async () => {
  const ada = new TestOperator('ada', { roles: ['flag.beta@tserf'] });
  const bob = new TestOperator('bob', { roles: ['flag.other@tserf'] });
  await using cluster = await TestCluster.start(plugin, {
    operators: [ada, bob],
    optionsFor: ({ name, dir }) => ({ dir, rejects: name === 'node-3' ? 'bad' : undefined }),
  });
  const rollOut = (version: string, signer: TestOperator) =>
    invokeCommand(command, ['beta', version], { env: cluster.node('node-1').env(signer) });

  expect(await rollOut('on', ada)).toMatchObject({ code: 0 });
  expect(cluster.nodes.map(versionOn)).toEqual(['on', 'on', 'on']);
  expect(cluster.node('node-2').auditLog[0]).toMatchObject({ signer: 'ada', result: 'accepted' });

  const refused = await rollOut('off', bob);
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining('flag.beta@tserf') });

  const failed = await rollOut('bad', ada);
  expect(failed.stdout + failed.stderr).toContain('rejected here');
  expect(failed.code).toBe(1);
  expect(cluster.nodes.map(versionOn)).toEqual(['on', 'on', 'on']);

  const added = await cluster.add('node-4');
  await waitFor(() => versionOn(added) === 'on');
}, 180_000);
