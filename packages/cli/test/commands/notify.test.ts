import { fakeAgent } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { run } from '../support/terminal.js';

test('notify test shows each channel, and fails if one rejects the message', async () => {
  const ok = { channel: 'slack (hooks.slack.com)' };
  const refused = { channel: 'mail (x)', problem: 'wrong password' };
  const answering = (...results: object[]) => fakeAgent({ call: () => results });

  expect(await run(['notify', 'test'], answering(ok))).toMatchObject({ code: 0 });
  expect(await run(['notify', 'test'], answering(ok, refused))).toEqual({
    code: 1,
    stdout: 'slack (hooks.slack.com): ok\nmail (x): wrong password\n',
    stderr: '',
  });
});
