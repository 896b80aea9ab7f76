import type { HandlerContext } from '@tserf/agent/plugin';
import { expect, test } from 'vitest';
import type { PushedModes } from '../../src/config-push/protocol.js';
import { findPushedModes } from '../../src/config-push/pushed-modes.js';

const pushed = (atMs: number, mode: number) => ({ atMs, files: [{ name: 'a', mode }] });

/** Surveys members that give these answers, from an agent that has no spec of the file. */
async function lastPushAmong(
  answers: PushedModes[],
  entry: object = { plugins: ['config-push'] },
): Promise<PushedModes> {
  const names = answers.map((_, index) => `web-${index + 1}`);
  const context = {
    inventory: async () => names.map((name) => ({ name, ...entry })),
    members: () => names.map((name) => ({ name, status: 'alive' })),
    async *ask(_query: unknown, _input: unknown, { nodes }: { nodes: string[] }) {
      yield* nodes.map((from) => ({ from, status: 'ok', output: answers[names.indexOf(from)] }));
    },
  } as unknown as HandlerContext;
  const rollouts = { specs: () => [], desired: () => undefined, files: () => expect.unreachable() };
  return (await findPushedModes(context, rollouts, { resource: '/etc/a', to: {} })).last;
}

test('the modes come from a member that has the manifest of the last push', async () => {
  expect(await lastPushAmong([{ atMs: 2 }, pushed(1, 0o644), pushed(2, 0o600), null])).toEqual(
    pushed(2, 0o600),
  );
});

test('a member that has missed the last push does not stand in for those that have it', async () => {
  expect(await lastPushAmong([pushed(1, 0o644), { atMs: 2 }])).toEqual({ atMs: 2 });
});

test('a member is asked unless it is known to lack the plugin', async () => {
  const answers = [pushed(1, 0o600)];

  expect(await lastPushAmong(answers, { plugins: undefined })).toEqual(pushed(1, 0o600));
  expect(await lastPushAmong(answers, { plugins: ['uptime'] })).toBeNull();
});
