import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { KeptFiles } from '@tserf/agent/experimental';
import { expect, onTestFinished, test, vi } from 'vitest';
import { keepForeignFiles } from '../../src/setup-server/config-dir.js';

vi.mock('../../src/init/service-user.js', () => ({
  asUser: (_: unknown, work: () => unknown) => work(),
}));

test('setup keeps what it replaces or deletes, unless it has written that itself', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-config-dir-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'a.yaml');
  const copies: string[] = [];
  async function setUp(text?: string) {
    const report = (line: string) => copies.push(readFileSync(line.replace(/.* as /, ''), 'utf8'));
    const file = { name: 'a.yaml', base64: btoa(text ?? ''), isExecutable: false };
    const change = text ? { write: [file], remove: [] } : { write: [], remove: [file.name] };
    await keepForeignFiles(change, userInfo(), new KeptFiles({ dir }, report), dir);
    if (text) writeFileSync(path, text);
  }

  writeFileSync(path, 'mine');
  await setUp('one');
  await setUp('two');
  writeFileSync(path, 'edited');
  await setUp();

  expect(copies).toEqual(['mine', 'edited']);
});
