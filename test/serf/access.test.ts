// @module-tag ci
// @module-tag needs/serf
import { afterEach, expect, test } from 'vitest';
import { Agent, call, serfUnderTest, tserf } from '../harness/agents.ts';
import { killAll } from '../harness/processes.ts';

const serf = serfUnderTest();

afterEach(killAll);

test("Serf's CLI reads without a token, shows denials, and uses a token", async () => {
  const agent = await Agent.start(tserf, { node: 'a', flags: ['-rpc-anonymous=read'] });
  const address = `-rpc-addr=${agent.rpc}`;
  const made = await call(tserf, 'token', 'temporary', address, '-permissions=event');
  const token = `-rpc-auth=${made.stdout.trim()}`;

  expect(await call(serf, 'members', address)).toMatchObject({ code: 0 });
  expect(await call(serf, 'event', address, token, 'restart')).toMatchObject({ code: 0 });
  // Try several commands, because for some of them Serf's CLI waits for a reply body even after an
  // error.
  for (const line of ['event restart', 'keys -list', 'join a', 'query load', `info ${token}`]) {
    const [command = '', ...rest] = line.split(' ');
    const { code, stdout, stderr } = await call(serf, command, address, ...rest);
    expect([code, stdout + stderr]).toEqual([1, expect.stringContaining('Permission denied')]);
  }
});
