import type { HandlerContext } from '@tserf/agent/plugin';
import { testMember } from '@tserf/agent/testing';
import type { ProposedUpdate, Rollouts } from '@tserf/rollout';
import { expect, test } from 'vitest';
import { resolveContent } from '../../src/deploy/resolve-content.js';

test.each([
  ['for the version', ['db-1', 'web-1']],
  ['for the app', []],
])('silence when asked %s does not mean that no node has it', async (_, silent) => {
  const context = {
    members: () => [testMember({ name: 'web-1' }), testMember({ name: 'db-1' })],
    inventory: async () => [{ name: 'web-1', services: [{ name: 'shop' }] }],
    async *ask() {},
  } as unknown as HandlerContext;
  const rollouts = {
    find: async () => ({ silent }),
    status: async () => [],
  } as unknown as Rollouts;
  const update = { resource: 'shop', version: '1', content: {}, params: {} } as ProposedUpdate;
  await expect(resolveContent(update, context, rollouts)).rejects.toThrow(
    /no response from web-1$/,
  );
});

test('-reinstall is refused for a version that a node runs, but has not confirmed', async () => {
  const context = {
    inventory: async () => [
      { name: 'web-1', services: [{ name: 'shop.worker', owner: 'shop', version: '1' }] },
      { name: 'web-2', services: [{ name: 'shop.example.com', version: '2' }] },
    ],
  } as unknown as HandlerContext;
  const rollouts = { find: async () => ({ silent: [] }) } as unknown as Rollouts;
  const update = { resource: 'shop', content: { manifest: 'a' }, params: { mustBeNew: true } };
  const resolve = (version: string) =>
    resolveContent({ ...update, version, files: undefined, remark() {} }, context, rollouts);

  await expect(resolve('1')).rejects.toThrow('needs a new version');
  expect(await resolve('2')).toEqual(update.content);
});

test.for([
  [
    { digest: `sha256:${'a'.repeat(64)}` },
    [expect.stringMatching(/registry was not asked.*-checksum/)],
  ],
  [{ manifest: 'a' }, []],
])('the kept content %o has the remarks %o', async ([content, expected]) => {
  const rollouts = { find: async () => ({ content, silent: [] }) } as unknown as Rollouts;
  const remarks: string[] = [];
  const update = { resource: 'shop', version: 'latest', content: {}, params: {}, files: undefined };
  const remark = (text: string) => void remarks.push(text);

  expect(await resolveContent({ ...update, remark }, {} as HandlerContext, rollouts)).toBe(content);
  expect(remarks).toEqual(expected);
});
