import { setImmediate as nextTurn } from 'node:timers/promises';
import {
  type FakeAgent,
  fakeAgent,
  fakeMember,
  fakePayload,
  type Recording,
  recordIo,
} from '@tserf/command/testing';
import { expect, test, vi } from 'vitest';
import { main } from '../../src/main/main.js';
import { run } from '../support/terminal.js';

const load = { type: 'query', id: 1, name: 'load', respond: async () => {} } as const;
const REMOTE_ENDED =
  '\nRemote side ended the monitor! This usually means that the\nremote side has exited or crashed.\n';

/**
 * Runs the command until it is streaming. The promise is wrapped in an object, so that `await` does
 * not wait for it.
 */
async function startMonitor(agent: FakeAgent, terminal: Recording, ...flags: string[]) {
  const code = main(['monitor', ...flags], terminal.io, { connect: agent.connect });
  await vi.waitFor(() => expect(agent.calls).toHaveLength(2));
  await nextTurn();
  return { code };
}

test('log lines and events are printed live until Ctrl-C, which exits with 0', async () => {
  const agent = fakeAgent();
  const terminal = recordIo();
  const running = await startMonitor(agent, terminal, '-log-level=warn');

  agent.log.push('2026/11/23 12:44:58 [WARN] agent: one\n\t* two');
  await nextTurn();
  agent.events.push({
    type: 'user',
    ltime: 18,
    name: 'deploy',
    ...fakePayload('abc'),
    coalesce: true,
  });
  await nextTurn();
  agent.log.push('2026/11/23 12:44:59 [WARN] \x1b[2J');
  await nextTurn();
  terminal.signal('SIGINT');

  expect(await running.code).toBe(0);
  expect(terminal.stdout()).toBe(
    '2026/11/23 12:44:58 [WARN] agent: one\n\t* two\n' +
      'Event Info:\n\tCoalesce: true\n\tEvent: "user"\n\tLTime: 18\n\tName: "deploy"\n\tPayload: []byte{0x61, 0x62, 0x63}\n' +
      '2026/11/23 12:44:59 [WARN] \\x1b[2J\n',
  );
  expect(agent.calls).toEqual([['events'], ['monitor', 'warn']]);
  expect([agent.log.isStopped, agent.events.isStopped, agent.isClosed()]).toEqual([
    true,
    true,
    true,
  ]);
});

test('a second Ctrl-C is not handled, so it kills the process', async () => {
  const agent = fakeAgent();
  const terminal = recordIo();
  const running = await startMonitor(agent, terminal);

  expect(terminal.signal('SIGINT')).toBe(true);
  expect(terminal.signal('SIGINT')).toBe(false);
  expect(await running.code).toBe(0);
});

test('losing the agent is an error, reported after everything it sent is printed', async () => {
  const agent = fakeAgent();
  const terminal = recordIo();
  const running = await startMonitor(agent, terminal);

  agent.events.push({ ...load, ltime: 200, ...fakePayload(undefined) });
  agent.log.lose();
  agent.events.lose();

  expect(await running.code).toBe(1);
  expect(terminal.stdout()).toBe(
    `Event Info:\n\tEvent: "query"\n\tID: 1\n\tLTime: 0xc8\n\tName: "load"\n\tPayload: <nil>\n${REMOTE_ENDED}`,
  );
});

test("members are printed with the protocol's field names", async () => {
  const agent = fakeAgent();
  const terminal = recordIo();
  const running = await startMonitor(agent, terminal);

  const members = [fakeMember({ name: 'n1', tags: { v: '3', dc: 'east' } })];
  agent.events.push({ type: 'member-join', members });
  await nextTurn();
  terminal.signal('SIGINT');
  await running.code;

  expect(terminal.stdout()).toBe(
    'Event Info:\n\tEvent: "member-join"\n\tMembers: []interface {}{map[interface {}]interface {}{"Addr":[]uint8{0x7f, 0x0, 0x0, 0x1}, "DelegateCur":5, "DelegateMax":5, "DelegateMin":2, "Name":"n1", "Port":0x7112, "ProtocolCur":2, "ProtocolMax":5, "ProtocolMin":1, "Status":"alive", "Tags":map[interface {}]interface {}{"dc":"east", "v":"3"}}}\n',
  );
});

test('the agent refuses an unknown log level', async () => {
  const agent = fakeAgent({ refuse: { monitor: 'Unknown log level: FOO' } });

  expect(await run(['monitor', '-log-level=foo'], { connect: agent.connect })).toEqual({
    code: 1,
    stdout: 'Error starting monitor: Unknown log level: FOO\n',
    stderr: '',
  });
});

test('with -format=json, each log line and event is one line', async () => {
  const agent = fakeAgent();
  const terminal = recordIo();
  const running = await startMonitor(agent, terminal, '-format=json');

  agent.log.push('2026/11/23 12:44:58 [WARN] <one>\n\t* two');
  await nextTurn();
  agent.events.push(
    { type: 'user', ltime: 2 ** 52, name: 'deploy', ...fakePayload('ü'), coalesce: true },
    { ...load, ltime: 2, ...fakePayload(Uint8Array.of(0xff)) },
    { type: 'member-join', members: [fakeMember({ name: 'n1' })] },
  );
  await nextTurn();
  terminal.signal('SIGINT');
  await running.code;

  const versions = '"protocol":{"max":5,"min":2,"version":5}';
  expect(terminal.stdout().split('\n')).toEqual([
    '{"log":"2026/11/23 12:44:58 [WARN] \\u003cone\\u003e\\n\\t* two"}',
    '{"event":"user","name":"deploy","ltime":4503599627370496,"coalesce":true,"payload":"ü"}',
    '{"event":"query","name":"load","ltime":2,"id":1,"payload_base64":"/w=="}',
    `{"event":"member-join","members":[{"name":"n1","addr":"127.0.0.1:28946","port":28946,"tags":{},"status":"alive",${versions}}]}`,
    '',
  ]);
});
