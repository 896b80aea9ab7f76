import { join } from 'node:path';
import { expect, test } from 'vitest';
import { openStore, specFor, testNode } from './test-node.js';

await openStore();

/**
 * Mirrors the OS package, where `operators` is a link into a directory that the agent can write to.
 */
async function packagedNode() {
  const policy = {};
  const texts = {
    'tserf/trust/operators': 'ada',
    'tserf/operators': '→ trust/operators',
  };
  const node = await testNode([{ path: '/etc/**' }], texts, { policy } as never);
  const dir = join(node.etc, 'tserf');
  Object.assign(policy, { files: { operators: join(dir, 'operators') } });
  return node;
}

test.for([
  ['/etc/tserf/trust/operators', { operators: 'bob' }],
  ['/etc/tserf/trust/{operators,other}', { operators: 'bob', other: '' }],
  ['/etc/tserf/', { 'trust/operators': 'bob' }],
] as const)('%s does not replace the operators without an admin', async ([resource, texts]) => {
  const node = await packagedNode();

  await expect(node.push(specFor(resource, texts))).rejects.toMatchObject({ code: 'DENIED' });
  expect(node.files()['tserf/trust/operators']).toBe('ada');
});
