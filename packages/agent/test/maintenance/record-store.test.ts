import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { assert, expect, onTestFinished, test } from 'vitest';
import { parseNodeCommand } from '../../src/maintenance/command.js';
import { RecordStore } from '../../src/maintenance/record-store.js';
import { recordsFormat } from '../../src/maintenance/saved-records.js';
import { AgentStateFiles } from '../../src/state/agent-state-files.js';
import { command, hour } from './virtual-cluster.js';

test.for([
  ['a retired machine stays retired', false, 'retired'],
  ['its replacement stays in service', true, undefined],
] as const)('with truncated records, %s', async ([, isReplaced, effect]) => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-records-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'records');
  writeFileSync(path, '{"version":');
  const start = async () =>
    new RecordStore('web-1', await new AgentStateFiles(() => {}).open(path, recordsFormat));
  const retirement = parseNodeCommand(command('retire', 'web-1', { atMs: Date.now() - hour }));
  assert(retirement);

  for (const store of [await start(), await start()]) {
    store.put({ command: retirement, by: 'ada', isReplaced });
    expect(store.own?.type).toBe(effect);
  }
});
