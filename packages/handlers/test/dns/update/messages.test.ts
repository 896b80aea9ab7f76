import { decode } from 'dns-packet';
import { expect, test } from 'vitest';
import { answerOf } from '../../../src/dns/records.js';
import { batchesOf, type Change, updateMessage } from '../../../src/dns/update/messages.js';

function change(action: Change['action'], index: number): Change {
  const record = { name: `web-${index}.cluster.test`, type: 'A', data: '10.0.0.1' } as const;
  return { action, record: answerOf(record, 10) };
}

test('batches stay below the message size limit and contain whole groups', () => {
  const groups = Array.from({ length: 5_000 }, (_, index) => [
    change('delete', index),
    change('add', index),
  ]);

  const batches = batchesOf(groups);

  expect(batches.flat()).toEqual(groups.flat());
  for (const batch of batches) {
    expect(batch.length % 2).toBe(0);
    expect(updateMessage('cluster.test', batch).length).toBeLessThan(17_000);
  }
  expect(batchesOf([])).toEqual([]);
});

test('a deletion names one record, so that others with the same name are kept', () => {
  const message = updateMessage('cluster.test', [change('delete', 1), change('add', 2)]);

  expect(decode(message)).toMatchObject({
    opcode: 'UPDATE',
    questions: [{ name: 'cluster.test', type: 'SOA', class: 'IN' }],
    authorities: [
      { name: 'web-1.cluster.test', type: 'A', class: 'UNKNOWN_254', ttl: 0, data: '10.0.0.1' },
      { name: 'web-2.cluster.test', type: 'A', class: 'IN', ttl: 10, data: '10.0.0.1' },
    ],
  });
});
