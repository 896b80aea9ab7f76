import { stripVTControlCharacters } from 'node:util';
import {
  fakeAgent,
  fakeMember,
  fakePayload,
  invokeCommand,
  recordIo,
} from '@tserf/command/testing';
import { expect, test, vi } from 'vitest';
import { command } from '../../../src/uptime/top/index.js';
import { pressed } from '../../../src/uptime/top/session.js';

const gibibyte = 2 ** 30;

/** Builds a member's response with this load, memory usage and disk usage. */
function figures(load: number, memory: number, disk: number) {
  const usage = (share: number) => ({ used: share * gibibyte, total: gibibyte });
  return { uptime: 90_000, load: [load, 0, 0], cores: 2, memory: usage(memory), disk: usage(disk) };
}

const replies = {
  'web-1': figures(0.5, 0.9, 0.1),
  'web-2': figures(1.5, 0.2, 0.2),
  'db-1': { load: 'high' },
};

const members = [
  fakeMember({ name: 'web-1', tags: { role: 'web' } }),
  fakeMember({ name: 'web-2', tags: { role: 'web' } }),
  fakeMember({ name: 'db-1', tags: { role: 'db' } }),
  fakeMember({ name: 'old', status: 'failed' }),
];

const cluster = () => fakeAgent({ members, ask: () => replies });

const names = (text: string) => text.match(/web-\d|db-1|old/g);

test('a pipe gets the list once, with the busiest member first', async () => {
  const { code, stdout } = await invokeCommand(command, [], cluster());

  expect(code).toBe(0);
  expect(stdout).toMatch(/^NAME +STATUS +LOAD +MEMORY +DISK +UPTIME +RTT +TAGS\n/);
  expect(stdout).toMatch(/^web-2 +alive +1\.50 of 2 +20 % +20 % +25 h .* role=web$/m);
  expect(names(stdout)).toEqual(['web-2', 'web-1', 'db-1', 'old']);
});

test.each([
  ['-sort=memory', ['web-1', 'web-2', 'db-1', 'old']],
  ['-sort=name', ['db-1', 'old', 'web-1', 'web-2']],
  ['-sort=status', ['old', 'db-1', 'web-1', 'web-2']],
  ['-filter=ROLE=w', ['web-2', 'web-1']],
])('%s', async (flag, expected) => {
  expect(names((await invokeCommand(command, [flag], cluster())).stdout)).toEqual(expected);
});

test('a member whose service is down comes after those that have failed', async () => {
  const down = fakeMember({ name: 'db-2', tags: { down: 'redis' } });
  const agent = fakeAgent({ members: [...members, down] });

  const { stdout } = await invokeCommand(command, ['-sort=status'], agent);

  expect(stdout).toMatch(/STATUS.*\nold +failed .*\ndb-2 +redis down .*\ndb-1 +alive /);
});

test('the JSON has the metrics, and null for members that do not report them', async () => {
  const { stdout } = await invokeCommand(command, ['-format=json', '-filter=1'], cluster());

  const { members: shown } = JSON.parse(stdout);
  expect(shown).toMatchObject([
    { name: 'web-1', machine: { load: 0.5, cores: 2, memory: { total: gibibyte } } },
    { name: 'db-1', machine: null },
  ]);
});

test('members do not log the query, unless a Serf agent sends it', async () => {
  const agent = cluster();
  await invokeCommand(command, [], agent);
  expect(agent.calls.map(([request]) => request)).not.toContain('query');

  const serf = fakeAgent({ members, isSerf: true });
  for (const [from, reply] of Object.entries(replies))
    serf.updates.push({ type: 'response', from, ...fakePayload(JSON.stringify(reply)) });
  serf.updates.end();
  expect((await invokeCommand(command, [], serf)).stdout).toContain('1.50 of 2');
});

test('without the plugin, a message says what to add', async () => {
  const agent = fakeAgent({ members });

  expect((await invokeCommand(command, [], agent)).stderr).toContain('@tserf/handlers/uptime');
});

test.each([['-interval=1ms', '-interval must be at least 500ms']])(
  '%s is refused',
  async (argument, message) => {
    const { code, stdout, stderr } = await invokeCommand(command, [argument], cluster());

    expect(code).toBe(1);
    expect(stdout + stderr).toContain(message);
  },
);

test('on a terminal, keys sort and filter, and q restores the terminal', async () => {
  const terminal = recordIo({ size: { columns: 80, rows: 20 } });
  const running = command.run([], { io: terminal.io, ...cluster() });
  const screen = () => stripVTControlCharacters(terminal.stdout().split('\x1b[H').at(-1) ?? '');
  await vi.waitFor(() => expect(screen()).toContain('1.50 of 2'));
  expect(screen()).toMatch(/^ tserf top · 4 members: 3 alive, 1 failed/);

  terminal.press('m');
  expect(names(screen())).toEqual(['web-1', 'web-2', 'db-1', 'old']);
  for (const key of ['/', 'd', 'b', 'q']) terminal.press(key);
  expect(screen()).toContain('Filter: dbq');
  for (const key of ['\x7f', '\r']) terminal.press(key);
  expect(names(screen())).toEqual(['db-1']);
  terminal.press('q');

  expect(await running).toBe(0);
  expect(terminal.stdout().endsWith('\x1b[?25h\x1b[?1049l')).toBe(true);
});

test('the list scrolls by row and by page, and stops at the top and bottom', () => {
  const size = { columns: 80, rows: 15 };
  const press = (first: number, key: string) =>
    pressed({ sort: 'load', filter: '', isTyping: false, first }, key, 25, size).first;

  expect([press(0, '\x1b[B'), press(0, '\x1b[6~'), press(12, '\x1b[6~')]).toEqual([1, 10, 15]);
  expect([press(0, '\x1b[A'), press(12, '\x1b[5~')]).toEqual([0, 2]);
});
