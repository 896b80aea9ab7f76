import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { terminateGroup } from '../../../src/system/processes/process-group.js';

const { readdir, readFile } = vi.hoisted(() => ({ readdir: vi.fn(), readFile: vi.fn() }));
vi.mock('node:fs/promises', async (original) => ({
  ...(await original<object>()),
  readdir,
  readFile,
}));

/** Starts a process group that ignores SIGTERM. */
async function startGroup() {
  const child = spawn('sh', ['-c', 'trap "" TERM; echo; exec sleep 600'], { detached: true });
  onTestFinished(() => void child.kill('SIGKILL'));
  const exited = once(child, 'exit');
  await once(child.stdout, 'data');
  return { leader: child.pid as number, exited };
}

test('a slow process scan does not delay SIGKILL', async () => {
  readdir.mockReturnValue(new Promise(() => {}));
  const { leader, exited } = await startGroup();

  await terminateGroup(leader, 50);

  expect(await exited).toEqual([null, 'SIGKILL']);
});

// An agent that is still reading files at exit assumes that the disk is hung, and kills itself.
test('no process scan outlives its time limit', async () => {
  readdir.mockResolvedValue(Array.from({ length: 10_000 }, (_, index) => String(index + 1)));
  readFile.mockImplementation(() => sleep(5, '1 (init) S 0 1 1'));
  const { leader } = await startGroup();

  await terminateGroup(leader, 50);
  await sleep(50);
  readFile.mockClear();
  await sleep(100);

  expect(readFile).not.toHaveBeenCalled();
});
