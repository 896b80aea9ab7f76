import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseAuditRecord } from '@tserf/signing';
import { expect, onTestFinished, test, vi } from 'vitest';
import { AuditLog, rotation } from '../../../src/auth/operators/audit-log.js';

function openLog() {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-audit-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'audit.jsonl');
  const log = vi.fn();
  const audit = new AuditLog({ path, node: 'web-1', log });
  const subject = { action: 'deploy', resource: 'shop' };
  return {
    dir,
    path,
    log,
    accept: (text: string) => audit.write({ ...subject, text, signer: 'ada', result: 'accepted' }),
    refuse: (text: string) => audit.write({ ...subject, text, signer: 'ada', result: 'refused' }),
  };
}

/** Returns the records of a file, without the zeros that have made it full. */
function recordsIn(path: string) {
  const [text = ''] = readFileSync(path, 'utf8').split('\0', 1);
  return text.trimEnd().split('\n').map(parseAuditRecord);
}

test('a full audit log is rotated between records, and only the newest files are kept', async () => {
  const { dir, path, accept } = openLog();
  const { keptFiles, limitBytes } = rotation;

  for (let count = 0; count <= keptFiles + 1; count += 1) {
    if (existsSync(path)) truncateSync(path, limitBytes);
    await accept(`command ${count}`);
  }

  expect(readdirSync(dir)).toHaveLength(keptFiles + 1);
  expect(recordsIn(path)).toMatchObject([{ command: `command ${keptFiles + 1}` }]);
  expect(recordsIn(`${path}.1`)).toMatchObject([{ command: `command ${keptFiles}` }]);
  expect(recordsIn(`${path}.${keptFiles}`)).toMatchObject([{ command: 'command 1' }]);
});

test('an audit log that cannot be rotated still gets its records', async () => {
  const { path, log, accept } = openLog();
  await accept('first');
  truncateSync(path, rotation.limitBytes);
  writeFileSync(`${path}.${rotation.keptFiles - 1}`, '');
  mkdirSync(`${path}.${rotation.keptFiles}`);

  await accept('second');

  expect(log).toHaveBeenCalledWith('ERR', expect.stringContaining(`Cannot rotate ${path}`));
  expect(statSync(path).size).toBeGreaterThan(rotation.limitBytes);
});

test('a member that replays large commands all day adds only about 1 MiB to the audit log', async () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  onTestFinished(() => void vi.useRealTimers());
  const { path, accept, refuse } = openLog();

  for (let hour = 0; hour < 24; hour += 1) {
    for (let count = 0; count < 20; count += 1) await refuse(`${count}`.padEnd(30_000, 'x'));
    vi.advanceTimersByTime(3_599_000);
  }
  await accept('real');
  vi.advanceTimersByTime(3_600_000);
  await refuse('the next day');

  expect(statSync(path).size).toBeLessThan(1.1 * 1_024 ** 2);
  expect(recordsIn(path).slice(-2)).toMatchObject([
    { command: 'real', skipped: expect.any(Number) },
    { command: 'the next day' },
  ]);
});
