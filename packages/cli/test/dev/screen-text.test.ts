import { stripVTControlCharacters } from 'node:util';
import { colors, noColors } from '@tserf/command/terminal';
import { fakeMember } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { type DevState, renderScreen } from '../../src/dev/screen-text.js';

const state: DevState = {
  nodes: [1, 2, 3].map((number) => ({
    spec: {
      name: `dev-${number}`,
      profile: 'local',
      tags: {},
      gossipPort: 7945 + number,
      rpcPort: 7372 + number,
      httpPort: 7380,
    },
  })),
  members: [
    fakeMember({ name: 'mine\x1b[2J', port: 7950 }),
    fakeMember({ name: 'dev-2', port: 7947, status: 'failed', tags: { role: 'web' } }),
    fakeMember({ name: 'dev-1', port: 7946, tags: { role: 'web', a: '' } }),
  ],
  lines: Array.from({ length: 30 }, (_, index) => ({
    time: '12:00:00',
    what: 'member-join',
    details: `event ${index + 1}`,
  })),
  upSeconds: 83.9,
};

test('the screen shows members, stopped agents, the newest events, commands to try, and the keys', () => {
  expect(renderScreen(state, {}, { columns: 100, rows: 22 }, noColors)).toEqual([
    ' Dashboard: http://127.0.0.1:7380 · 0 of 3 agents running · up 1:23',
    '',
    ' NAME         STATUS   GOSSIP          RPC             TAGS',
    ' dev-1        alive    127.0.0.1:7946  127.0.0.1:7373  a=,role=web',
    ' dev-2        failed   127.0.0.1:7947  127.0.0.1:7374  role=web',
    ' dev-3        stopped  127.0.0.1:7948  127.0.0.1:7375  ',
    ' mine\\x1b[2J  alive    127.0.0.1:7950  -               ',
    '',
    ' Events',
    ' 12:00:00  member-join    event 29',
    ' 12:00:00  member-join    event 30',
    '',
    ' Try in another terminal',
    ' tserf members                                    list the members',
    ' tserf event hello world                          broadcast an event',
    ' tserf leave -rpc-addr=127.0.0.1:7375             make dev-3 leave',
    ' tserf members -tag role=web                      list the web servers',
    ' tserf monitor                                    watch the log of dev-1',
    ' tserf agent -node=mine -bind=127.0.0.1:7949 \\',
    '   -rpc-addr=127.0.0.1:7376 -join=127.0.0.1:7946  add a member',
    '',
    ' Press 1-3 to crash or restart an agent, q to quit',
  ]);
});

test.each([
  [80, 24],
  [80, 17],
  [40, 10],
  [20, 9],
  [200, 60],
  [5, 3],
])('it fits a terminal of %i × %i, with and without colors', (columns, rows) => {
  const plain = renderScreen(state, {}, { columns, rows }, noColors);
  const colored = renderScreen(state, {}, { columns, rows }, colors);

  expect(plain.length).toBeLessThanOrEqual(rows);
  for (const line of plain) expect([...line].length).toBeLessThanOrEqual(columns);
  expect(colored.map(stripVTControlCharacters)).toEqual(plain);
});
