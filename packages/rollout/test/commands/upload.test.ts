import type { RpcClient } from '@tserf/command';
import { expect, test } from 'vitest';
import { upload, uploadSummary } from '../../src/commands/upload.js';
import { defineRolloutKind } from '../../src/protocol/kind.js';
import { fileSet } from '../content/test-store.js';

const kind = defineRolloutKind({ plugin: 'notes', noun: 'note' });
const files = fileSet({ a: 'one', b: 'two', c: 'three' });

test.for([
  ['the same chunk', [2]],
  ['a chunk that does not exist', [99]],
] as const)('an upload fails if the agent keeps asking for %s', async ([, batch]) => {
  const client = { call: async () => ({ batches: [batch] }) } as unknown as RpcClient;

  const uploading = upload(client, kind, files, { show() {}, clear() {} });

  await expect(uploading).rejects.toThrow('the agent keeps losing uploaded data');
});

test('the summary lists the changes if they are known', () => {
  expect(uploadSummary(files, undefined, 91)).toBe('3 files, 91 bytes sent');
  expect(uploadSummary(files, { added: 1, changed: 1, removed: 4 }, 12_000)).toBe(
    '2 of 3 files changed, 4 removed, 12 kB sent',
  );
  expect(uploadSummary(files, { added: 0, changed: 0, removed: 0 }, 0)).toBe(
    'No files changed, 0 bytes sent',
  );
});
