import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import os, { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RpcError } from '@tserf/client';
import { recordIo } from '@tserf/command/testing';
import { afterAll, expect, onTestFinished, test, vi } from 'vitest';
import { command as deploy } from '../../src/deploy/commands/index.js';
import { fileSetOf } from '../shared/files.js';
import { agentWith, node, progress, readyTurn, rollout, succeeded } from './fake-coordinator.js';
import { run } from './run.js';

const dir = mkdtempSync(join(tmpdir(), 'tserf-rollouts-'));
const file = join(dir, 'index.html');
writeFileSync(file, 'hello');
chmodSync(file, 0o644);
afterAll(() => rmSync(dir, { recursive: true }));

const shop = ['deploy', 'shop', '1.2'];
const endingWith = (...answers: unknown[]) => agentWith({ progress: answers });

const behind = {
  id: 'other',
  coordinator: 'web-2',
  description: '"deploy shop 1.1" by bob',
  fingerprint: 'f',
  sinceMs: 0,
  isPreemptible: false,
};

test('a user without an entry in /etc/passwd can deploy', async () => {
  const userInfo = vi.spyOn(os, 'userInfo').mockImplementation(() => {
    throw new Error('uv_os_get_passwd returned ENOENT');
  });
  syncBuiltinESMExports();
  onTestFinished(() => {
    userInfo.mockRestore();
    syncBuiltinESMExports();
  });

  expect(await run([...shop, dir], agentWith({}))).toMatchObject({ code: 0 });
});

test('a deploy sends the missing files, the targets and the plan', async () => {
  const agent = agentWith({ missing: [{ batches: [[0], [1, 2]] }, { batches: [] }] });
  const { manifest } = fileSetOf({ 'index.html': 'hello' });
  const line = `deploy shop 1.2 ${dir} --to role=web --batch 2 --canary 0 --max-failures 3 --allow-downtime`;

  const { code, stdout, stderr } = await run(line.split(' '), agent);

  expect(agent.requests.filter(({ name }) => name === 'upload')).toHaveLength(2);
  expect(agent.inputOf('stage')).toMatchObject({ content: { manifest } });
  expect(stderr).toMatch(/^1 file, \d+ \w+ sent\n$/);
  expect(agent.sent()).toMatchObject({
    resource: 'shop',
    version: '1.2',
    to: { role: 'web' },
    plan: { canary: 0, batch: '2', maxFailures: 3, allowDowntime: true },
    by: expect.stringContaining('@'),
  });
  expect(stdout).toBe('shop 1.2: 1 node\n  web-1: done\nshop 1.2 succeeded on 1 node\n');
  expect(code).toBe(0);
});

test('a deploy reports how many files changed, and does not allow downtime by default', async () => {
  const changes = { added: 0, changed: 1, removed: 2 };
  const agent = agentWith({ stage: [{ content: {}, changes }] });

  const { stderr } = await run([...shop, dir], agent);

  expect(stderr).toMatch(/^1 file changed, 2 removed, 0 \w+ sent\n$/);
  expect(agent.sent()).toHaveProperty('plan.allowDowntime', false);
});

test('a push sends the file with its settings', async () => {
  const agent = agentWith();

  await run(['push', file, '-path=/a', '-mode=640'], agent);

  expect(agent.inputOf('stage')).toMatchObject({
    resource: '/a',
    content: {
      manifest: fileSetOf({ a: 'hello' }).manifest,
      mode: '640',
      isTemplate: false,
      overwrites: false,
    },
  });
});

test.for([
  ['validated', 'would change; validation passed', 0],
  ['failed', 'would fail', 1],
] as const)(
  'a dry run shows the lines and the batches, and starts nothing: %s',
  async ([result, text, code]) => {
    const nodes = { count: 1, names: ['web-1'] };
    const changes = [{ path: '/a', type: 'changed', diff: '-old\x1b[2J\n+hello' }];
    const groups = [{ nodes, result, changes, counts: { added: 0, changed: 1, removed: 0 } }];
    const batches = [{ nodes, isCanary: true }];
    const agent = agentWith({
      dryRun: [{ targetCount: 1, groups, omittedCount: 0, batches, laterCount: 0 }],
    });

    const ended = await run(['push', file, '-path=/a', '-dry-run'], agent);

    expect(ended.stdout).toContain(
      `web-1: ${text}\n  ~ /a\n      -old\\x1b[2J\n      +hello\n\nBatches:\n  1. web-1 (canary)\n\nNothing has changed.`,
    );
    expect(agent.inputOf('start')).toBeUndefined();
    expect(ended.code).toBe(code);
  },
);

test('a rollback shows its target version, and passes on the version that the user expects', async () => {
  const agent = agentWith();

  const { stderr } = await run(['deploy', 'rollback', 'shop', '1.1', '-allow-downtime'], agent);

  expect(agent.inputOf('turn')).toMatchObject({ change: { type: 'rollback', version: '1.1' } });
  expect(agent.sent()).toMatchObject({ type: 'rollback', plan: { allowDowntime: true } });
  expect(stderr).toBe('Rolling back to 1.1 on all nodes\n');
});

test('a command that waits for a rollout says how to cancel that one', async () => {
  const cancel = { command: 'push', resource: '/etc/my shop' };
  const agent = agentWith({
    turn: [{ status: 'waiting', behind: { ...behind, cancel } }, readyTurn],
  });

  expect((await run(shop, agent)).stderr).toContain("run: tserf push cancel '/etc/my shop'\n");
});

test('a command says what it is waiting for, and starts when it is its turn', async () => {
  const agent = agentWith({ turn: [{ status: 'waiting', behind }, readyTurn] });

  const { code, stderr } = await run(shop, agent);

  expect(stderr).toBe('Waiting for "deploy shop 1.1" by bob, coordinated by web-2\n');
  expect(agent.requests.map(({ name }) => name).join(' ')).toBe('stage turn turn start progress');
  expect(code).toBe(0);
});

test('with -no-queue, a command fails instead of waiting, and does not join the queue', async () => {
  const agent = agentWith({ turn: [{ status: 'waiting', behind }] });

  const { code, stdout } = await run([...shop, '-no-queue'], agent);

  expect(stdout).toContain('"deploy shop 1.1" by bob is ahead in the queue, coordinated by web-2');
  expect(agent.inputOf('turn')).not.toHaveProperty('ticket');
  expect(agent.sent()).toBeNull();
  expect(code).toBe(1);
});

test('a repeated command follows the running rollout instead of starting another', async () => {
  const agent = agentWith({ turn: [{ status: 'running', ...rollout }] });

  const { code, stderr } = await run(shop, agent);

  expect(stderr).toContain('This rollout is already running, coordinated by ops');
  expect(agent.sent()).toBeNull();
  expect(code).toBe(0);
});

test('a failure names the nodes with the reason and the output', async () => {
  const end = { result: 'failed', code: 'node-failed', reason: 'exit status 1', atMs: 0 } as const;
  const nodes = [
    node('web-1', 'failed', { reason: 'exit status 1', output: 'port\x1b[2J is taken\nbye\n' }),
    node('web-2', 'undone'),
    node('web-3', 'skipped', { reason: 'it has failed' }),
  ];

  const { code, stdout } = await run(shop, endingWith(progress(nodes, { end })));

  expect(stdout.split('\n').slice(4)).toEqual([
    'shop 1.2 failed on 1 node; 1 node rolled back',
    '  web-1  failed: exit status 1',
    '    | port\\x1b[2J is taken',
    '    | bye',
    '  web-3  skipped: it has failed',
    '',
  ]);
  expect(code).toBe(1);
});

test('a rollout that stops at the last serving node says why, and which nodes were not rolled back', async () => {
  const reason = 'web-2 is the last node that serves shop';
  const end = { result: 'failed', code: 'last-serving-node', reason, atMs: 0 } as const;
  const nodes = [node('web-1', 'done'), node('web-2', 'waiting')];

  const { code, stdout } = await run(shop, endingWith(progress(nodes, { end })));

  expect(stdout).toContain(
    `shop 1.2 was stopped to avoid downtime; 1 node not rolled back\n${reason}\nStill on 1.2: web-1.`,
  );
  expect(code).toBe(1);
});

test('an incomplete rollout exits with 1, and does not claim success', async () => {
  const nodes = [node('web-1', 'done'), node('web-2', 'rejected')];
  const end = { result: 'incomplete', code: 'nodes-left-out', atMs: 0 } as const;

  const { code, stdout } = await run(shop, endingWith(progress(nodes, { end })));

  expect(stdout).toContain('shop 1.2 is incomplete: it is in effect on 1 of 2 nodes');
  expect(code).toBe(1);
});

test('a node that is still down is not said to lack the version', async () => {
  const reason = 'it has the version, but is down: status 503';
  const nodes = [node('web-1', 'done'), node('web-2', 'still-down', { reason })];
  const end = { result: 'incomplete', code: 'nodes-left-out', atMs: 0 } as const;

  const { stdout } = await run(shop, endingWith(progress(nodes, { end })));

  expect(stdout.split('\n').slice(-4)).toEqual([
    `  web-2  still down: ${reason}`,
    'Nodes that are still down may not recover by themselves: see "tserf status".',
    'Exiting with 1 because some nodes are not healthy on this version. To leave a broken node out, run "tserf maintenance NODE".',
    '',
  ]);
});

test.for([
  ['turn', 'The change was not started'],
  ['start', 'may still take effect: see "tserf deploy status shop"'],
] as const)(
  'losing the agent during %s says what became of the change',
  async ([request, text]) => {
    const agent = agentWith({ [request]: [new RpcError('CLOSED', 'client closed')] });

    expect(await run(shop, agent)).toMatchObject({
      code: 1,
      stdout: expect.stringContaining(text),
    });
  },
);

test('unreachable members are listed', async () => {
  const nodes = [node('web-1', 'done'), node('web-2', 'skipped', { reason: 'it has failed' })];
  const unknown = { count: 3, names: ['web-4'] };

  const { stdout, stderr } = await run(
    shop,
    endingWith(progress(nodes, { unknown, end: succeeded })),
  );

  expect(stdout).toContain('shop 1.2 succeeded on 1 of 2 nodes\n  web-2  skipped: it has failed\n');
  expect(stderr).toBe(
    'Could not reach web-4 and 2 more. Those that have the plugin will catch up later.\n',
  );
});

test("a terminal shows each node's progress, even across an agent restart", async () => {
  const agent = endingWith(
    progress([node('web-1', 'preparing', { phase: 'fetching 40 %' }), node('web-2', 'waiting')]),
    new RpcError('CLOSED', 'connection closed'),
    progress([node('web-1', 'done'), node('web-2', 'done')], { end: succeeded }),
  );

  const { code, stdout } = await run(shop, { ...agent, size: { columns: 80, rows: 24 } });

  expect(stdout).toBe(
    'shop 1.2: 0 of 2 nodes done\n  web-1  fetching 40 %\n  web-2  waiting\n' +
      '\x1b[3A\x1b[Jshop 1.2: 2 of 2 nodes done\n  web-1  done\n  web-2  done\n' +
      'shop 1.2 succeeded on 2 nodes\n',
  );
  expect(code).toBe(0);
});

test('Ctrl-C leaves the rollout running, and says how to undo it', async () => {
  const { io, signal, stderr } = recordIo();

  const end = deploy.run(['shop', '1.2'], { io, connect: endingWith(progress([])).connect });
  await expect.poll(() => signal('SIGINT')).toBe(true);

  expect(await end).toBe(1);
  expect(stderr()).toContain('undo it with "tserf deploy cancel shop"');
});

test('Ctrl-C in the queue says that nothing was started, even if the turn comes next', async () => {
  const { io, signal, stdout } = recordIo();
  const turn: unknown[] = [{ status: 'waiting', behind }];
  const agent = agentWith({ turn });

  const end = deploy.run(['shop', '1.2'], { io, connect: agent.connect });
  await expect.poll(() => signal('SIGINT'), { timeout: 20_000 }).toBe(true);
  turn[0] = readyTurn;

  expect(await end).toBe(1);
  expect(stdout()).toContain('the change was not started, and will not run later');
  expect(agent.sent()).toBeNull();
});

test("a rollout's JSON has the documented fields and no internal ones", async () => {
  const end = { result: 'failed', code: 'node-failed', reason: 'no disk', atMs: 1_000 } as const;
  const nodes = [node('web-1', 'undo-failed', { reason: 'no disk' })];

  const { stdout } = await run([...shop, '-format=json'], endingWith(progress(nodes, { end })));

  expect(JSON.parse(stdout)).toEqual({
    ok: false,
    id: rollout.rollout,
    resource: 'shop',
    action: 'update',
    version: '1.2',
    by: 'ada@laptop',
    coordinator: 'ops',
    started_at: '1970-01-01T00:00:00.000Z',
    ended_at: '1970-01-01T00:00:01.000Z',
    result: 'failed',
    code: 'node_failed',
    reason: 'no disk',
    nodes: [{ name: 'web-1', state: 'undo_failed', reason: 'no disk', output: null, remark: null }],
    migration: null,
    unknown: { count: 0, names: [] },
  });
});

test.each([
  [
    ['deploy', 'shop', '1', file],
    `Error deploying: ${file}: it is not a .tar, .tar.gz or .zip file`,
  ],
  [['deploy', 'shop', '1', '-checksum=md5:1'], '-checksum must be sha256:'],
  [['deploy', 'shop', '1', '-batch=0'], '-batch must be a number of nodes'],
  [['deploy', 'shop', '1', '-pause-timeout=1m'], '-pause-timeout needs -pause-after-canary'],
  [['deploy', 'shop', '1', '-pause-after-canary', '-canary=0'], 'needs at least one -canary'],
  [['deploy', 'shop', '1', '-pause-after-canary', '-pause-timeout=0'], '-pause-timeout must be'],
  [['push', file], 'Specify the destination on the nodes with -path.'],
  [['push', '/no/such/file', '-path=/x'], 'Error pushing the file: cannot read /no/such/file'],
])('%j is refused before the agent is contacted', async (args, message) => {
  const agent = agentWith();

  const { code, stdout, stderr } = await run(args, agent);

  expect(stdout + stderr).toContain(message);
  expect(agent.requests).toEqual([]);
  expect(code).toBe(1);
});
