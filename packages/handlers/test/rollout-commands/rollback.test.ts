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
