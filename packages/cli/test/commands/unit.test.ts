import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ControlError, requestControl } from '@tserf/agent/experimental';
import { expect, onTestFinished, test, vi } from 'vitest';
import { run } from '../support/terminal.js';

vi.mock(import('@tserf/agent/experimental'), async (original) => ({
  ...(await original()),
  requestControl: vi.fn(),
}));

vi.mock('node:fs/promises', async (original) => {
  const fs = await original<typeof import('node:fs/promises')>();
  const readFile = async (path: string, encoding: 'utf8') =>
    path === '/proc/self/cgroup' ? '0::/system.slice/tserf.service\n' : fs.readFile(path, encoding);
  return { ...fs, readFile };
});

test.each([
  ['tserf', true],
  ['tserf.service', true],
  ['serf', false],
])('a restart of %s is announced (%s), until it is refused', async (unit, isAnnounced) => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-unit-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const marker = join(dir, 'marker');
  const seen: boolean[] = [];
  vi.mocked(requestControl).mockImplementation(async () => {
    seen.push(existsSync(marker));
    throw new ControlError('not listed', 1);
  });

  await run(['unit', 'restart', unit], { env: { TSERF_RESTART_MARKER: marker } });

  expect([...seen, existsSync(marker)]).toEqual([isAnnounced, false]);
});
