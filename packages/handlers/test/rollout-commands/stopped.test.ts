import { expect, test } from 'vitest';
import { agentWith } from './fake-coordinator.js';
import { run } from './run.js';

const stop = { by: 'ada', atMs: Date.now() - 3 * 3_600_000 };
const changes = [['deploy shop 1.2'], ['deploy rollback shop 1.1']] as const;

test.for([
  ['deploy shop 1.2', 'update'],
  ['deploy rollback shop 1.1', 'rollback'],
] as const)('"%s" is refused while the app is stopped', async ([line, action]) => {
  const agent = agentWith({ turn: [{ status: 'stopped', stop }] });

  const { code, stdout, stderr } = await run([...line.split(' '), '-format=json'], agent);

  const reason =
    'shop was stopped by ada 3 h ago, so nothing was changed. Once it may run again, repeat the command with -start, or run "tserf deploy start shop" first';
  expect(stderr).toContain(`Error: ${reason}\n`);
  expect(JSON.parse(stdout)).toEqual({
    ok: false,
    resource: 'shop',
    action,
    code: 'stopped',
    reason,
  });
  expect(agent.sent()).toBeNull();
  expect(code).toBe(1);
});

test.for(changes)('"%s -start" signs the end of the stop', async ([line]) => {
  const agent = agentWith();

  const { code } = await run([...line.split(' '), '-start'], agent);

  const { atMs, startedMs } = agent.sent() as { atMs: number; startedMs?: number };
  expect(agent.inputOf('turn')).toMatchObject({ change: { starts: true } });
  expect(startedMs).toBe(atMs);
  expect(code).toBe(0);
});

test.for(changes)('"%s -start" cannot be combined with -to', async ([line]) => {
  const agent = agentWith();

  const { code, stderr } = await run([...line.split(' '), '-start', '-to=role=web'], agent);

  expect(stderr).toContain("-start can't be combined with -to");
  expect(agent.requests).toEqual([]);
  expect(code).toBe(1);
});

function dryRun(...flags: string[]) {
  const nodes = { count: 1, names: ['web-1'] };
  const group = {
    nodes,
    result: 'accepted',
    changes: [{ path: 'app.js', type: 'changed' }],
    counts: { added: 0, changed: 1, removed: 0 },
  };
  const steps = { migration: 'due', migrationNode: 'web-1', batches: [{ nodes, isCanary: true }] };
  const reply = { targetCount: 1, groups: [group], omittedCount: 0, laterCount: 0, stop, ...steps };
  return run(['deploy', 'shop', '1.2', '-dry-run', ...flags], agentWith({ dryRun: [reply] }));
}

test('a dry run of a stopped app shows the changes and the refusal, but no steps', async () => {
  const { code, stdout } = await dryRun();

  expect(stdout).toContain(
    '  ~ app.js\n\nshop was stopped by ada 3 h ago. Without -start, the rollout would be refused.\n\nThe migration would not run',
  );
  expect(stdout).not.toContain('Batches');
  expect(code).toBe(1);
  expect(JSON.parse((await dryRun('-format=json')).stdout)).toMatchObject({
    ok: false,
    stop: { by: 'ada', at: new Date(stop.atMs).toISOString() },
    migration: 'blocked',
    batches: [],
  });
});

test('with -start, a dry run says that the app would start, and shows the steps', async () => {
  const { code, stdout } = await dryRun('-start');

  expect(stdout).toContain('The rollout would start it.\n\nThe migration would run on web-1');
  expect(stdout).toContain('Batches:\n  1. web-1 (canary)');
  expect(code).toBe(0);
});

test('forgetting a stopped app says that this ends the stop', async () => {
  const nodes = [{ name: 'web-1', isCurrent: true, stop }];
  const status = [{ resources: [{ resource: 'shop', nodes }] }];
  const agent = agentWith({ managed: [{ earliestMs: 0 }], declare: [null], status });

  expect((await run(['deploy', 'forget', 'shop'], agent)).stdout).toContain('That ends its stop');
});
