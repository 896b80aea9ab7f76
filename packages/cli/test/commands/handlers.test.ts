import type { HandlerRecord, QueryUpdate } from '@tserf/client';
import { fakeAgent, fakeMember, fakePayload } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { run } from '../support/terminal.js';

function handler(changes: Partial<HandlerRecord>): HandlerRecord {
  return {
    name: 'deploy',
    kind: 'plugin',
    state: 'idle',
    problem: undefined,
    running: 0,
    runningSince: undefined,
    waiting: 0,
    succeeded: 0,
    failed: 0,
    timedOut: 0,
    retried: 0,
    dropped: 0,
    lastResult: undefined,
    lastResultAt: undefined,
    lastError: undefined,
    lastErrorAt: undefined,
    counters: {},
    gauges: [],
    plugin: undefined,
    traits: [],
    ...changes,
  };
}

const ago = (seconds: number) => Date.now() - seconds * 1_000;

test("it shows each handler's state, problem, queue, last result and last error", async () => {
  const handlers = [
    handler({
      state: 'setup failed',
      problem: 'the port is taken',
      waiting: 4,
      nextRun: { at: ago(-615), member: 'web-2' },
      counters: { reloads: 3 },
      gauges: [{ name: 'servers', value: 2, labels: { pool: 'web' } }],
      failed: 2,
      lastResult: 'failed',
      lastResultAt: ago(10),
      lastErrorAt: ago(10),
      lastError: 'the port\x1b is taken',
    }),
    handler({
      name: './a | b',
      kind: 'script',
      state: 'running',
      running: 2,
      runningSince: ago(600),
    }),
    handler({ name: 'dump', state: 'inactive', mismatch: 'role=web does not match db' }),
  ];
  const { connect } = fakeAgent({ handlers });

  const { code, stdout } = await run(['handlers'], { connect });

  expect(code).toBe(0);
  expect(stdout.replaceAll(/1\d s/g, '10 s')).toBe(`deploy (plugin): setup failed
\tproblem: the port is taken
\twaiting 4, succeeded 0, failed 2, timed out 0, retried 0, dropped 0
\tlast event: failed 10 s ago
\tlast error 10 s ago: the port\\x1b is taken
\tnext run: in 10 min, on web-2
\tcounters: reloads 3
\tgauges: servers{pool=web} 2
./a | b (script): running 2 events for 10 min
\twaiting 0, succeeded 0, failed 0, timed out 0, retried 0, dropped 0
dump (plugin): inactive: role=web does not match db
	waiting 0, succeeded 0, failed 0, timed out 0, retried 0, dropped 0
`);
});

test('JSON omits absent values and uses ISO timestamps', async () => {
  const lastResultAt = Date.UTC(2030, 0, 2);
  const { connect } = fakeAgent({ handlers: [handler({ lastResult: 'succeeded', lastResultAt })] });

  const { stdout } = await run(['handlers', '-format=json'], { connect });

  expect(JSON.parse(stdout)).toEqual({
    handlers: [
      {
        name: 'deploy',
        kind: 'plugin',
        state: 'idle',
        running: 0,
        waiting: 0,
        succeeded: 0,
        failed: 0,
        timed_out: 0,
        retried: 0,
        dropped: 0,
        counters: {},
        last_result: 'succeeded',
        last_result_at: '2030-01-02T00:00:00.000Z',
      },
    ],
  });
});

test('it says when there are none', async () => {
  const { stdout } = await run(['handlers'], { connect: fakeAgent().connect });

  expect(stdout).toBe('No handlers are configured\n');
});

const answer = (from: string, text: string): QueryUpdate[] => [
  { type: 'ack', from },
  { type: 'response', from, ...fakePayload(text) },
];

function cluster() {
  const names = ['web-1', 'web-2', 'serf-1', 'silent', 'odd'];
  const members = [
    ...names.map((name) => fakeMember({ name })),
    fakeMember({ name: 'gone', status: 'failed' }),
  ];
  const agent = fakeAgent({ members });
  agent.updates.push(
    ...answer('web-2', '[]'),
    ...answer('odd', '7'),
    { type: 'ack', from: 'serf-1' },
    ...answer(
      'web-1',
      JSON.stringify([handler({}), handler({ name: 'x', problem: 'no nginx', timedOut: 2 })]),
    ),
  );
  agent.updates.end();
  return agent;
}

test('-all prints a line for each handler, and names the members whose handlers could not be listed', async () => {
  const { code, stdout } = await run(['handlers', '-all'], { connect: cluster().connect });

  expect(code).toBe(0);
  expect(stdout).toBe(`web-1  deploy  idle  waiting 0  succeeded 0  failed 0  timed out 0  dropped 0
web-1  x       idle  waiting 0  succeeded 0  failed 0  timed out 2  dropped 0  no nginx
odd: sent a list that this version of tserf cannot read
serf-1: did not list its handlers: it is not a tserf agent, or a plugin is blocking the agent
silent: did not respond
web-2: no handlers
`);
});

test('-all as JSON gives the reason for a missing list', async () => {
  const { stdout } = await run(['handlers', '-all', '-format=json'], {
    connect: cluster().connect,
  });

  expect(JSON.parse(stdout).members).toMatchObject([
    { node: 'odd', handlers: null },
    {
      node: 'serf-1',
      handlers: null,
      reason:
        'did not list its handlers: it is not a tserf agent, or a plugin is blocking the agent',
    },
    { node: 'silent', handlers: null, reason: 'did not respond' },
    { node: 'web-1', handlers: [{ name: 'deploy' }, { name: 'x', problem: 'no nginx' }] },
    { node: 'web-2', handlers: [] },
  ]);
});

test.each([
  [[], { handlers: 'Unsupported command' }],
  [['-all'], { query: "Queries cannot contain the '_serf_' prefix" }],
])('%j explains that the agent runs Serf', async (flags, refuse) => {
  const { connect } = fakeAgent({ refuse });

  const { code, stderr } = await run(['handlers', ...flags], { connect });

  expect(code).toBe(1);
  expect(stderr).toMatch(/^this is a Serf agent, which cannot list its handlers/);
});

test('it says when the package of a running plugin has been removed', async () => {
  const handlers = [handler({ version: '1.0.0', pendingVersion: 'none' })];

  const { stdout } = await run(['handlers'], fakeAgent({ handlers }));

  expect(stdout).toContain('version 1.0.0 (the package has been removed)');
});
