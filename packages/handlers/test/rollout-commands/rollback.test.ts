import { CommandError } from '@tserf/command';
import { recordIo } from '@tserf/command/testing';
import { expect, onTestFinished, test, vi } from 'vitest';
import { command } from '../../src/deploy/commands/index.js';
import { agentWith, progress } from './fake-coordinator.js';
import { run } from './run.js';

const proposal = { version: '1.1', to: {}, replaces: ['1.2'], nodes: { count: 1, names: ['a.b'] } };

test.for([
  ['y', 0, expect.objectContaining({ version: '1.1' })],
  ['n', 1, null],
] as const)('a rollback without a version asks first (%s)', async ([key, code, sent]) => {
  const agent = agentWith({ proposeRollback: [proposal] });
  const { io, stderr, press } = recordIo({ size: { columns: 80, rows: 24 } });

  const running = command.run(['rollback', 'shop'], { io, connect: agent.connect });
  await expect.poll(stderr, { timeout: 20_000 }).toContain('Replace shop 1.2 with 1.1 on a.b?');
  press(key);

  expect(await running).toBe(code);
  expect(agent.sent()).toEqual(sent);
});

function entry(version: string, result: string, hoursAgo: number, more = {}) {
  const endedMs = Date.now() - hoursAgo * 3_600_000;
  const origin = { id: 'a', by: 'ada', coordinator: 'ops', beganMs: 0, nodes: proposal.nodes };
  return { ...origin, resource: 'shop', action: 'update', version, result, endedMs, ...more };
}

const failedNote =
  'Note: the last rollout, of 1.3, failed 2 h ago. It needs no rollback, because the nodes undo it by themselves.\n';
const ageNote = 'This rollback would undo 1.2, which was rolled out 5 h ago.\n';

test.for([
  ['a failed deploy', [entry('1.3', 'failed', 2)], failedNote + ageNote],
  [
    'a failed deploy and a restart',
    [
      entry('1.3', 'failed', 2),
      entry('', 'succeeded', 1, { action: 'restart', version: undefined }),
    ],
    failedNote + ageNote,
  ],
  ['a failed repeat of the same deploy', [entry('1.2', 'failed', 2)], ageNote],
  ['a failed rollback', [entry('1.1', 'failed', 2, { action: 'rollback' })], ageNote],
  ['a failed deploy of another app', [entry('7', 'failed', 2, { resource: 'blog' })], ageNote],
] as const)('a rollback without a version says what it would undo after %s', async (row) => {
  const [, later, notes] = row;
  const entries = [entry('1.2', 'succeeded', 5), ...later];
  const kind = { command: 'deploy', noun: 'app' };
  const history = [{ kind, entries, omitted: 0, silent: { count: 0, names: [] } }];
  const agent = agentWith({ proposeRollback: [proposal], history });

  const { stdout, stderr } = await run(['deploy', 'rollback', 'shop'], agent);

  expect(stderr).toBe(notes);
  expect(stdout).toContain('tserf deploy rollback shop 1.1\n');
});

test('a rollback that has failed says how to retry it', async () => {
  const end = { result: 'failed', code: 'node-failed', atMs: 0 } as const;
  const agent = agentWith({ progress: [progress([], { action: 'rollback', end })] });

  const { stdout } = await run(['deploy', 'rollback', 'shop', '1.1'], agent);

  expect(stdout).toContain('To retry, repeat the rollback.');
});

test('a refusal prints commands that can be pasted into a shell', async () => {
  const choices = [{ ...proposal, to: { name: 'a\\.b|c' } }];
  const agent = agentWith({ turn: [{ status: 'refused', reason: 'no', choices }] });

  expect(await run(['deploy', 'rollback', 'shop', '1'], agent)).toMatchObject({
    code: 1,
    stdout: expect.stringContaining("\n  tserf deploy rollback shop 1.1 -to 'name=a\\.b|c'\n"),
  });
});

test('a rollback that loses its coordinator says what the nodes will run', async () => {
  const running = progress([], { action: 'rollback', version: '1.1', replaces: ['1.2'] });
  const agent = agentWith({ progress: [running, new CommandError('ops is not responding')] });
  let nowMs = Date.now();
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => (nowMs += 60_000));
  onTestFinished(() => clock.mockRestore());

  expect(await run(['deploy', 'rollback', 'shop', '1.1'], agent)).toMatchObject({
    code: 1,
    stdout: expect.stringContaining('the nodes keep or return to 1.2'),
  });
});
