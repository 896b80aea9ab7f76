import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type HandlerRecord, RpcError } from '@tserf/client';
import { fakeAgent, recordIo } from '@tserf/command/testing';
import type { HistoryEntry, Progress, Status } from '@tserf/rollout/protocol';
import { afterAll, expect, test } from 'vitest';
import { command as deploy } from '../../src/deploy/commands/index.js';
import { run } from './run.js';

const folder = mkdtempSync(join(tmpdir(), 'tserf-rollouts-'));
const file = join(folder, 'shop.tar.gz');
writeFileSync(file, 'archive');
afterAll(() => rmSync(folder, { recursive: true }));

/** Of the text `archive`. */
const sha256 = '0eb3e36bfb24dcd9bb1d1bece1531216b59539a8fde17ee80224af0653c92aa3';

type Node = Progress['nodes'][number];

const node = (name: string, state: Node['state'], more: Partial<Node> = {}): Node => ({
  name,
  state,
  phase: '',
  reason: undefined,
  output: undefined,
  ...more,
});

const plan = { canary: 1, batch: '1', maxFailures: 0 };
const spec = {
  id: 's',
  number: 1,
  atMs: 0,
  resource: 'shop',
  version: '1.2',
  to: {},
  by: 'ada',
  plan,
  text: '',
};

const running: Progress = {
  id: 'id',
  resource: 'shop',
  action: 'update',
  version: '1.2',
  by: 'ada@laptop',
  beganMs: 0,
  coordinator: 'ops',
  spec,
  nodes: [],
  away: [],
  end: undefined,
};

const succeeded = { result: 'succeeded', reason: undefined } as const;

/** An agent that gives these answers to its plugins, one after another, and the last one for ever. */
function agentWith(...answers: unknown[]) {
  const requests: { type: string; [field: string]: unknown }[] = [];
  const agent = fakeAgent({
    handlers: ['deploy', 'config-push', 'dns'].map(
      (plugin) =>
        ({
          name: plugin,
          plugin,
          traits: plugin === 'dns' ? [] : ['rollout'],
        }) as unknown as HandlerRecord,
    ),
    call({ name }, input: object) {
      if (name === 'signing') return null;
      requests.push({ type: name, ...JSON.parse(JSON.stringify(input)) });
      if (name === 'upload') return null;
      const answer = answers.length > 1 ? answers.shift() : answers[0];
      if (answer instanceof Error) throw answer;
      return answer;
    },
  });
  return { connect: agent.connect, requests };
}

test('a deploy sends the archive, the targets and the plan', async () => {
  const { connect, requests } = agentWith({
    ...running,
    end: succeeded,
    nodes: [node('web-1', 'done')],
  });
  const line = `deploy shop 1.2 --to role=web --artifact ${file} --batch 2 --canary 0 --max-failures 3 --checksum sha256:${sha256}`;

  const { code, stdout } = await run(line.split(' '), { connect });

  expect(requests.at(-1)).toMatchObject({
    type: 'update',
    resource: 'shop',
    version: '1.2',
    to: { role: 'web' },
    sha256,
    plan: { canary: 0, batch: '2', maxFailures: 3 },
    by: expect.stringContaining('@'),
    file: { type: 'upload', id: requests[0]?.['id'] },
  });
  expect(stdout).toBe('shop 1.2: 1 node\n  web-1: done\nshop 1.2 succeeded on 1 node\n');
  expect(code).toBe(0);
});

test('an unsigned deploy without a checksum leaves the hash to the agent', async () => {
  const { connect, requests } = agentWith({ ...running, end: succeeded });

  await run(['deploy', 'shop', '1.2', `-artifact=${file}`], { connect });

  expect(requests.at(-1)).toMatchObject({ file: { type: 'upload', id: requests[0]?.['id'] } });
  expect(requests.at(-1)).not.toHaveProperty('sha256');
});

test('a push sends the file with its settings', async () => {
  const { connect, requests } = agentWith({ ...running, resource: '/a', end: succeeded });

  await run(['push', file, '-path=/a', '-mode=640'], { connect });

  expect(requests).toEqual([
    expect.objectContaining({
      type: 'update',
      resource: '/a',
      to: {},
      file: { type: 'inline' },
      content: { mode: '640', isTemplate: false, overwrites: false },
    }),
  ]);
});

test('a failure names the nodes with the reason and the output', async () => {
  const end = { result: 'failed', reason: 'exit status 1' } as const;
  const nodes = [
    node('web-1', 'failed', { reason: 'exit status 1', output: 'port\x1b[2J is taken\nbye\n' }),
    node('web-2', 'undone'),
    node('web-3', 'absent', { reason: 'did not answer' }),
  ];

  const { code, stdout } = await run(
    ['deploy', 'shop', '1.2'],
    agentWith({ ...running, nodes, end }),
  );

  expect(stdout.split('\n').slice(4)).toEqual([
    'shop 1.2 failed on 1 node; 1 node rolled back',
    '  web-1  failed: exit status 1',
    '    | port\\x1b[2J is taken',
    '    | bye',
    '  web-3  left out: did not answer',
    '',
  ]);
  expect(code).toBe(1);
});

test('a rollback that has failed on a node exits with 1', async () => {
  const nodes = [node('web-1', 'done'), node('web-2', 'failed', { reason: 'no disk' })];
  const agent = agentWith({ ...running, action: 'rollback', nodes, end: succeeded });

  expect(await run(['deploy', 'rollback', 'shop'], agent)).toMatchObject({ code: 1 });
});

test('members that are away are named', async () => {
  const nodes = [node('web-1', 'done'), node('web-2', 'failed', { reason: 'no disk' })];
  const end = { ...succeeded, reason: 'no disk' };
  const agent = agentWith({ ...running, nodes, away: ['web-4'], end });

  const { stdout } = await run(['deploy', 'shop', '1.2'], agent);

  expect(stdout).toContain(
    'shop 1.2 succeeded on 1 node\n  web-2  failed: no disk\nAway, and changed when they return: web-4\n',
  );
});

test('a terminal shows what each node does, also when the agent is restarted meanwhile', async () => {
  const working = node('web-1', 'working', { phase: 'fetching 40 %' });
  const agent = agentWith(
    { ...running, nodes: [working, node('web-2', 'waiting')] },
    new RpcError('CLOSED', 'connection closed'),
    { ...running, nodes: [node('web-1', 'done'), node('web-2', 'done')], end: succeeded },
  );

  const { code, stdout } = await run(['deploy', 'shop', '1.2'], {
    ...agent,
    size: { columns: 80, rows: 24 },
  });

  expect(stdout).toBe(
    'shop 1.2: 0 of 2 nodes done\n  web-1  fetching 40 %\n  web-2  waiting\n' +
      '\x1b[3A\x1b[Jshop 1.2: 2 of 2 nodes done\n  web-1  done\n  web-2  done\n' +
      'shop 1.2 succeeded on 2 nodes\n',
  );
  expect(code).toBe(0);
});

test('Ctrl-C leaves the rollout running, and says how to stop it', async () => {
  const { io, signal, stderr } = recordIo();

  const end = deploy.run(['shop', '1.2'], { io, connect: agentWith(running).connect });
  await expect.poll(() => signal('SIGINT')).toBe(true);

  expect(await end).toBe(1);
  expect(stderr()).toContain('stop it with "tserf deploy unlock shop"');
});

test('status exits with 1 when a node lacks what is desired', async () => {
  const report: Status = [
    {
      resource: 'shop',
      nodes: [
        { name: 'ops', isCurrent: true },
        { name: 'web-1', version: '1.2', desired: '1.2', isCurrent: true },
        {
          name: 'web-10',
          version: '1.1',
          desired: '1.2',
          isCurrent: false,
          problem: 'disk is full',
        },
      ],
    },
    { resource: 'never-deployed', nodes: [{ name: 'web-1', isCurrent: true }] },
  ];

  const { code, stdout } = await run(['deploy', 'status'], agentWith(report));

  expect(stdout).toBe(
    'shop: in sync on 1 of 2 nodes\n  web-1   1.2\n  web-10  1.1  desired: 1.2; disk is full\n',
  );
  expect(code).toBe(1);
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
    nodes: ['web-1', 'web-2'],
    endedMs: new Date(2026, 11, day, 2, 10).getTime(),
    ...more,
  });
  const agent = agentWith(
    {
      kind: { command: 'deploy', noun: 'app' },
      entries: [
        entry(24, { action: 'rollback', version: '1.6' }),
        entry(25, { action: 'reconcile', version: '1.6', nodes: ['web-3'] }),
      ],
    },
    {
      kind: { command: 'push', noun: 'file' },
      entries: [
        entry(23, { resource: '/a', result: 'failed', reason: 'invalid', nodes: ['web-1'] }),
      ],
    },
  );

  const { stdout } = await run(['history'], agent);

  expect(stdout.split('\n')).toEqual([
    'Dec 23 02:10  ada@laptop  push /a 1.7          failed on web-1: invalid',
    'Dec 24 02:10  ada@laptop  rollback shop → 1.6  succeeded on 2 nodes',
    'Dec 25 02:10  reconcile   shop 1.6             succeeded on web-3',
    '',
  ]);
});

test('JSON output has the documented fields and no internal ones', async () => {
  const json = async (args: string[], ...answers: unknown[]) =>
    JSON.parse((await run([...args, '-format=json'], agentWith(...answers))).stdout);
  const nodes = [node('web-1', 'undo failed', { reason: 'no disk' })];
  const failed = {
    ...running,
    nodes,
    endedMs: 1_000,
    end: { result: 'failed', reason: 'no disk' },
  };
  const common = {
    id: 'id',
    resource: 'shop',
    action: 'update',
    version: '1.2',
    by: 'ada@laptop',
    coordinator: 'ops',
    began_at: '1970-01-01T00:00:00.000Z',
    ended_at: '1970-01-01T00:00:01.000Z',
    result: 'failed',
    reason: 'no disk',
  };
  const kind = { command: 'deploy', noun: 'app' };
  const entries = [{ ...failed, ...failed.end, nodes: ['web-1'] }];
  const state = { name: 'web-1', version: '1.2' };

  expect(await json(['deploy', 'shop', '1.2'], failed)).toEqual({
    ok: false,
    ...common,
    nodes: [{ name: 'web-1', state: 'undo_failed', reason: 'no disk', output: null }],
    away: [],
  });
  expect(await json(['history'], { kind, entries }, { kind, entries: [] })).toEqual([
    { ...common, command: 'deploy', nodes: ['web-1'] },
  ]);
  expect(
    await json(
      ['deploy', 'status'],
      [{ resource: 'shop', nodes: [{ ...state, isCurrent: true }] }],
    ),
  ).toEqual([
    {
      resource: 'shop',
      nodes: [
        { ...state, desired: null, current: true, phase: null, coordinator: null, problem: null },
      ],
    },
  ]);
});

test.each([
  [['deploy', 'shop', '1', '-artifact', folder], `Error deploying: ${folder} is not a file`],
  [['deploy', 'shop', '1', '-checksum=md5:1'], '-checksum must be sha256:'],
  [['push', file], 'Give the -path on the nodes.'],
  [['push', '/no/such/file', '-path=/x'], 'Error pushing the file: ENOENT'],
])('%j is refused before the agent is asked', async (args, message) => {
  const agent = agentWith(null);

  const { code, stdout, stderr } = await run(args, agent);

  expect(stdout + stderr).toContain(message);
  expect(agent.requests).toEqual([]);
  expect(code).toBe(1);
});
