import { TestCluster, TestOperator } from '@tserf/agent/testing';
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
      return { activate() {} };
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
  expect(await update('intact')).toMatchObject({ code: 0 });
});
