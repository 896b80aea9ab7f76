import { expect, test } from 'vitest';
import { agentWith, node, progress, rollout, succeeded } from './fake-coordinator.js';
import { run } from './run.js';

const other = { rollout: '99999999aaaa', coordinator: 'web-9' };
const canceled = {
  result: 'canceled',
  code: 'canceled',
  reason: 'canceled by ada',
  atMs: 0,
} as const;

/** Builds the `status` responses for these rollouts, each of which holds the lease on one node. */
function leasedTo(...rollouts: readonly object[]) {
  const nodes = rollouts.map((each, index) => ({
    name: `web-${index}`,
    isCurrent: true,
    leasedTo: each,
  }));
  return [{ resources: [{ resource: 'shop', nodes }] }];
}

test.each([
  [[], 30 * 60_000],
  [['-pause-timeout=2h'], 2 * 3_600_000],
])('a rollout with -pause-after-canary %j says once how to continue', async (flags, pauseMs) => {
  const paused = progress([node('web-1', 'done')], {
    pausedUntilMs: new Date(2026, 0, 1, 3, 30).getTime(),
  });
  const agent = agentWith({ progress: [paused, paused, progress([], { end: canceled })] });

  const { code, stdout } = await run(
    ['deploy', 'shop', '1.2', '-pause-after-canary', ...flags],
    agent,
  );

  expect(agent.sent()).toMatchObject({ plan: { pauseMs } });
  expect(stdout.split('\n').slice(2, 5)).toEqual([
    'Paused after the canary. Unless it is promoted by 03:30:00, the rollout will be canceled.',
    '  To continue:  tserf deploy promote shop',
    '  To roll back: tserf deploy cancel shop',
  ]);
  expect(stdout.match(/Paused/g)).toHaveLength(1);
  expect(code).toBe(1);
});

test('with -format=json, the hint about a pause goes to standard error', async () => {
  const answers = [progress([], { pausedUntilMs: 1 }), progress([], { end: succeeded })];

  const { stdout, stderr } = await run(
    ['deploy', 'shop', '1.2', '-pause-after-canary', '-format=json'],
    agentWith({ progress: answers }),
  );

  expect(JSON.parse(stdout)).toMatchObject({ ok: true });
  expect(stderr).toContain('tserf deploy promote shop');
});

test('promote names the running rollout, and follows it to completion', async () => {
  const agent = agentWith({ status: leasedTo(rollout, rollout) });

  const { code, stdout } = await run(['deploy', 'promote', 'shop'], agent);

  expect(agent.sent()).toMatchObject({
    verb: 'promote',
    resource: 'shop',
    rollout: rollout.rollout,
  });
  expect(stdout).toContain('shop 1.2 succeeded on 1 node');
  expect(code).toBe(0);
});

test.each([
  ['undone', 0, '1 node rolled back'],
  ['undo-failed', 1, '1 node not rolled back'],
  ['done', 1, '1 node not rolled back'],
] as const)('cancel that leaves a node %s exits with %i', async (state, code, effect) => {
  const answers = [progress([node('web-1', state)], { end: canceled })];
  const agent = agentWith({ status: leasedTo(rollout), progress: answers });

  const result = await run(['deploy', 'cancel', 'shop'], agent);

  expect(agent.sent()).toMatchObject({ verb: 'cancel' });
  expect(result.stdout).toContain(`shop 1.2 was canceled by ada; ${effect}\n`);
  expect(result.code).toBe(code);
});

test('-rollout selects among several rollouts by ID prefix', async () => {
  const agent = agentWith({ status: leasedTo(rollout, other) });

  const { code, stdout } = await run(['deploy', 'unlock', 'shop', '-rollout=9999'], agent);

  expect(agent.sent()).toMatchObject({ verb: 'unlock', rollout: other.rollout });
  expect(stdout).toBe('Unlocked the rollout 99999999 of shop on 2 nodes\n');
  expect(code).toBe(0);
});

test('an unlock that a node refuses exits with 1', async () => {
  const control = [{ nodes: { count: 1, names: ['web-1'] }, refusal: 'web-2 says: no' }];

  const { code, stdout } = await run(
    ['deploy', 'unlock', 'shop', '-format=json'],
    agentWith({ status: leasedTo(rollout), control }),
  );

  expect(JSON.parse(stdout)).toEqual({
    resource: 'shop',
    id: rollout.rollout,
    coordinator: 'ops',
    node_count: 1,
    refusal: 'web-2 says: no',
  });
  expect(code).toBe(1);
});

test.each([
  [[], [], 'no rollout of shop is running'],
  [[rollout], ['-rollout=77'], 'the rollout 77 is not running (running: abcdef01 on ops)'],
  [[rollout, other], [], 'choose one with -rollout (abcdef01 on ops, 99999999 on web-9)'],
])('nothing is sent unless exactly one rollout matches (%#)', async (running, flags, message) => {
  const agent = agentWith({ status: leasedTo(...running) });

  const { code, stdout } = await run(['deploy', 'cancel', 'shop', ...flags], agent);

  expect(stdout).toContain(message);
  expect(agent.sent()).toBeNull();
  expect(code).toBe(1);
});

test.each([
  ['migrating', 'Waiting for the migration on web-1, which is never interrupted.'],
  ['undoing', "Waiting for web-1 to roll back.\nA rollback's hooks are never interrupted.\n"],
] as const)('cancel says that it waits for a node that is %s', async (state, text) => {
  const answers = [progress([node('web-1', state)]), progress([], { end: canceled })];
  const agent = agentWith({ status: leasedTo(rollout), progress: answers });

  expect((await run(['deploy', 'cancel', 'shop'], agent)).stdout).toContain(text);
});

/** Builds the `status` response for an app while a rollout of another resource concerns it. */
function busyWith(command: string, resource: string) {
  const nodes = [{ name: 'web-1', isCurrent: true, relatedRollout: { command, resource } }];
  return { resources: [{ resource: 'shop', nodes }] };
}

test.each(['cancel', 'unlock', 'promote'])("%s acts on the app's secrets", async (verb) => {
  const agent = agentWith({ status: [busyWith('deploy', 'shop/secrets'), ...leasedTo(rollout)] });

  await run(['deploy', verb, 'shop'], agent);

  expect(agent.sent()).toMatchObject({ verb, resource: 'shop/secrets', rollout: rollout.rollout });
});

test.each([
  ['push', '/etc/my shop.conf', "tserf push cancel '/etc/my shop.conf'"],
  ['deploy', 'blog/secrets', 'tserf deploy cancel blog/secrets'],
])('cancel only names the command for a %s of %s', async (command, resource, remedy) => {
  const agent = agentWith({ status: [busyWith(command, resource)] });

  const { code, stdout } = await run(['deploy', 'cancel', 'shop'], agent);

  expect(stdout).toContain(remedy);
  expect([code, agent.sent()]).toEqual([1, null]);
});
