import { expect, test } from 'vitest';
import { readSighting } from '../../src/chaos/sightings.js';

test.each([
  ['    2026/01/02 10:00:00 [INFO] serf: EventMemberFailed: lab-002 172.18.0.3', 'failed'],
  ['    2026/01/02 10:00:00 [INFO] serf: EventMemberJoin: lab-002 172.18.0.3', 'alive'],
  ['    2026/01/02 10:00:00 [INFO] serf: EventMemberLeave: lab-002 172.18.0.3', 'left'],
  [
    '    2026/01/02 10:00:00 [INFO] memberlist: Suspect lab-002 has failed, no acks received',
    'suspect',
  ],
])('parses the log line: %s', (line, status) => {
  expect(readSighting(line)).toEqual({ member: 'lab-002', status });
});

test('ignores unrelated log lines', () => {
  expect(readSighting('[INFO] serf: EventMemberUpdate: lab-002')).toBeUndefined();
  expect(readSighting('')).toBeUndefined();
});
