import { fakeAgent, fakeMember } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { type Absence, watchAwaited } from '../../src/commands/event-wait.js';

test('a member that has failed or is forgotten is given up, and one that is leaving is not', async () => {
  const members = [
    fakeMember({ name: 'failed', status: 'failed' }),
    fakeMember({ name: 'leaving', status: 'leaving' }),
  ];
  const ended = new AbortController();
  const absent: Record<string, Absence> = {};

  await watchAwaited(
    await fakeAgent({ members }).connect({
      address: undefined,
      authKey: '',
      timeoutMs: 0,
      replyTimeoutMs: 0,
    }),
    new Set(['failed', 'leaving', 'forgotten']),
    ended.signal,
    (member, absence) => {
      absent[member] = absence;
      ended.abort();
    },
  );

  expect(absent).toEqual({ failed: 'gone', forgotten: 'gone' });
});
