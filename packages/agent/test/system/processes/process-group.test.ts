import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished, test, vi } from 'vitest';
import { endGroup } from '../../../src/system/processes/process-group.js';

vi.mock('node:fs/promises', async (original) => ({
  ...(await original<object>()),
  readdir: () => new Promise(() => {}),
}));

test('a slow list of processes does not delay SIGKILL', async () => {
  const child = spawn('sh', ['-c', 'trap "" TERM; echo; exec sleep 100'], { detached: true });
  onTestFinished(() => void child.kill('SIGKILL'));
  const exited = once(child, 'exit');
  await once(child.stdout, 'data');

  await endGroup(child.pid as number, 50);

  expect(await exited).toEqual([null, 'SIGKILL']);
});
