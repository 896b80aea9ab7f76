import { join } from 'node:path';
import { expect, test } from 'vitest';
import { overlaps } from '../../src/config-push/destination.js';
import { specFor, testNode } from './test-node.js';

/**
 * Mirrors the OS package, where `operators` is a link into a directory that the agent can write to.
 */
async function packagedNode() {
  const policy = {};
  const texts = {
    'tserf/trust/operators': 'ada',
    'tserf/operators': '→ trust/operators',
    'tserf/agent.yaml': 'old',
    'app/agent.yaml': '→ ../tserf/agent.yaml',
  };
  const node = await testNode([{ path: '/etc/**' }], texts, { policy } as never);
  const dir = join(node.etc, 'tserf');
  Object.assign(policy, { files: { operators: join(dir, 'operators') }, configPaths: [dir] });
  return node;
}

test.for([
  ['/etc/tserf/trust/operators', { operators: 'bob' }],
  ['/etc/tserf/trust/{operators,other}', { operators: 'bob', other: '' }],
  ['/etc/tserf/', { 'trust/operators': 'bob' }],
] as const)('%s does not replace the operators without an admin', async ([resource, texts]) => {
  const node = await packagedNode();

  await expect(node.push(specFor(resource, texts))).rejects.toThrow('defines the operators');
  expect(node.files()['tserf/trust/operators']).toBe('ada');
});

test("a directory does not reach the agent's configuration through a link in it", async () => {
  const node = await packagedNode();
  const texts = { 'agent.yaml': 'new' };

  await expect(node.push(specFor('/etc/app/', texts))).rejects.toThrow('push it on its own');
  await node.push(specFor('/etc/app/agent.yaml', texts));

  expect(node.files()['tserf/agent.yaml']).toBe('new');
});

test.for([
  ['/etc/a', '/etc/{a,b}', true],
  ['/etc/{a,c}', '/etc/{a,b}', true],
  ['/etc/', '/etc/app/{a,b}', true],
  ['/etc/', '/etc/app/', true],
  ['/etc/a', '/etc/ab', false],
  ['/etc/app/', '/etc/apps/', false],
  ['/etc/c', '/etc/{a,b}', false],
] as const)('%s and %s overlap: %s', ([one, other, expected]) => {
  expect([overlaps(one, other), overlaps(other, one)]).toEqual([expected, expected]);
});
