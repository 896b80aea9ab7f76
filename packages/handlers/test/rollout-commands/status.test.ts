import { RpcError } from '@tserf/client';
import type { HistoryEntry } from '@tserf/rollout/protocol';
import { expect, test } from 'vitest';
import { agentWith, progress, rollout } from './fake-coordinator.js';
import { run } from './run.js';

const current = { name: 'web-1', version: '1.2', desired: '1.2', isCurrent: true };
const behind = {
  ...current,
  name: 'web-10',
  version: '1.1',
  isCurrent: false,
  problem: 'exit status 1',
};

const pageOf = (...nodes: readonly object[]) => ({ resources: [{ resource: 'shop', nodes }] });

test('status shows why a reconciliation has failed, with its output, and exits with 1', async () => {
  const pages = [
    {
      ...pageOf({ name: 'ops', isCurrent: true }, current, { ...behind, output: 'no database\n' }),
      next: 'shop',
    },
    { resources: [{ resource: 'unused', nodes: [{ name: 'web-1', isCurrent: true }] }] },
  ];

  const { code, stdout } = await run(['deploy', 'status'], agentWith({ statusWithOutput: pages }));

  expect(stdout.split('\n')).toEqual([
    'shop: in sync on 1 of 2 nodes',
    '  web-1   1.2',
    '  web-10  1.1  desired: 1.2; exit status 1',
    '    | no database',
    '',
  ]);
  expect(code).toBe(1);
});

test.for([
  ['/etc/app', '/etc/app/'],
  ['/etc/app/a.conf', '/etc/app/'],
  ['/etc/tls.key', '/etc/{tls.crt,tls.key}'],
])('the status of %s, which no node has, fails and points to %s', async ([name = '', resource]) => {
  const pages = [{ resources: [] }, { resources: [{ resource, nodes: [current] }] }];

  const { code, stdout } = await run(
    ['push', 'status', name],
    agentWith({ statusWithOutput: pages }),
  );

  expect(stdout).toContain(`no node has ${name} (did you mean '${resource}'?)`);
  expect(code).toBe(1);
});

test('status says so before the first deploy', async () => {
  const agent = agentWith({ statusWithOutput: [{ resources: [] }] });

  expect(await run(['deploy', 'status'], agent)).toMatchObject({
    code: 0,
    stdout: 'Nothing has been rolled out to the live nodes yet\n',
  });
});

test('a read-only client gets the status without the output', async () => {
  const agent = agentWith({
    statusWithOutput: [new RpcError('REFUSED', 'permission denied')],
    status: [pageOf(behind)],
  });

  const { stdout } = await run(['deploy', 'status'], agent);

  expect(stdout).toBe('shop: in sync on 0 of 1 node\n  web-10  1.1  desired: 1.2; exit status 1\n');
});

test('status names a running rollout, also in its JSON', async () => {
  const agent = agentWith({
    statusWithOutput: [
      pageOf({ ...current, phase: 'draining', leasedTo: rollout, action: 'update' }),
    ],
  });

  const text = await run(['deploy', 'status'], agent);
  const json = await run(['deploy', 'status', '-format=json'], agent);

  expect(text.stdout).toBe('shop: ops is coordinating rollout abcdef01\n  web-1  1.2  draining\n');
  expect(JSON.parse(json.stdout)).toEqual([
    {
      resource: 'shop',
      nodes: [
        {
          name: 'web-1',
          version: '1.2',
          desired: '1.2',
          current: true,
          stop: null,
          port: null,
          maintenance: false,
          phase: 'draining',
          ...rollout,
          action: 'update',
          problem: null,
          warning: null,
          output: null,
          processes: null,
        },
      ],
    },
  ]);
});

test('status says how to continue a paused rollout', async () => {
  const agent = agentWith({
    statusWithOutput: [pageOf({ ...current, leasedTo: rollout })],
    progress: [progress([], { pausedUntilMs: 1 })],
  });

  const { stdout } = await run(['deploy', 'status'], agent);

  expect(stdout).toContain('  web-1  1.2\nPaused after the canary.');
  expect(stdout).toContain('tserf deploy promote shop');
});

test('the history is sorted by time, in columns', async () => {
  const entry = (day: number, more: Partial<HistoryEntry>): HistoryEntry => ({
    id: '1',
    resource: 'shop',
    action: 'update',
    version: '1.7',
    by: 'ada@laptop',
    coordinator: 'ops',
    beganMs: 0,
    result: 'succeeded',
    nodes: { count: 2, names: ['web-1', 'web-2'] },
    endedMs: new Date(2024, 11, day, 2, 10).getTime(),
    ...more,
  });
  const agent = agentWith({
    history: [
      {
        kind: { command: 'deploy', noun: 'app' },
        omitted: 0,
        silent: { count: 0, names: [] },
        entries: [
          entry(24, { action: 'rollback', version: '1.6' }),
          entry(26, {
            result: 'canceled',
            reason: 'canceled by bob',
            nodes: { count: 0, names: [] },
          }),
          entry(25, { action: 'reconcile', version: '1.6', nodes: { count: 1, names: ['web-3'] } }),
        ],
      },
      {
        kind: { command: 'push', noun: 'file' },
        omitted: 0,
        silent: { count: 0, names: [] },
        entries: [
          entry(23, {
            resource: '/a',
            result: 'failed',
            reason: 'web-1: invalid',
            nodes: { count: 1, names: ['web-1'] },
          }),
        ],
      },
    ],
  });

  const { stdout } = await run(['history'], agent);

  expect(stdout.split('\n')).toEqual([
    'Dec 23 02:10  ada@laptop  push /a 1.7          failed on web-1: invalid',
    'Dec 24 02:10  ada@laptop  rollback shop → 1.6  succeeded on 2 nodes',
    'Dec 25 02:10  reconcile   shop 1.6             succeeded on web-3',
    'Dec 26 02:10  ada@laptop  deploy shop 1.7      canceled by bob',
    '',
  ]);
  const narrow = await run(['history'], { ...agent, size: { columns: 60, rows: 24 } });
  expect(narrow.stdout).toContain('push /a 1.7\n    failed on web-1: invalid\n');
});

test("the history's JSON has the documented fields, and omitted entries make it exit with 1", async () => {
  const kind = { command: 'deploy', noun: 'app' };
  const common = {
    id: '1',
    resource: 'shop',
    action: 'update',
    version: '1.2',
    by: 'ada',
    coordinator: 'ops',
    result: 'canceled',
  };
  const entry = {
    ...common,
    beganMs: 0,
    endedMs: 1_000,
    nodes: { count: 12, names: ['web-1'] },
  };
  const history = [
    { kind, entries: [entry], omitted: 4, silent: { count: 0, names: [] } },
    { kind, entries: [], omitted: 0, silent: { count: 0, names: [] } },
  ];

  const { code, stdout } = await run(['history', '-format=json'], agentWith({ history }));

  expect(JSON.parse(stdout)).toEqual([
    {
      ...common,
      command: 'deploy',
      started_at: '1970-01-01T00:00:00.000Z',
      ended_at: '1970-01-01T00:00:01.000Z',
      reason: null,
      node_count: 12,
      nodes: ['web-1'],
    },
  ]);
  expect(code).toBe(1);
});

test('a history that lacks the entries of a silent node says so, and exits with 1', async () => {
  const kind = { command: 'deploy', noun: 'app' };
  const reply = { kind, entries: [], omitted: 0, silent: { count: 1, names: ['web-2'] } };
  const history = [reply, reply];
  const { code, stdout, stderr } = await run(['history'], agentWith({ history }));
  expect(stdout + stderr).toContain('Entries may be missing: no response from web-2');
  expect(code).toBe(1);
});

test('the history marks an entry that is dated in the future', async () => {
  const entry = (version: string, endedMs: number) => ({
    id: version,
    coordinator: 'ops',
    beganMs: 0,
    resource: 'shop',
    action: 'update',
    version,
    by: 'ada',
    endedMs,
    result: 'succeeded',
    nodes: { count: 1, names: ['web-1'] },
  });
  const entries = [entry('2', Date.now() + 86_400_000), entry('3', Date.now() + 1_000)];
  const kind = { command: 'deploy', noun: 'app' };
  const reply = { kind, omitted: 0, silent: { count: 0, names: [] } };
  const history = [
    { ...reply, entries },
    { ...reply, entries: [] },
  ];

  const { stdout } = await run(['history'], agentWith({ history }));

  expect(stdout).toMatch(/^.*\d +ada +deploy shop 3 .*\n.*\(future\) +ada +deploy shop 2 /);
  expect(stdout).toContain('they may have happened before the entries above them');
});
