import { stripVTControlCharacters } from 'node:util';
import { colors, noColors } from '@tserf/command/terminal';
import { fakeMember } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { type DevState, renderScreen } from '../../src/dev/screen-text.js';

const shared = { source: { type: 'file', path: 'agent.yaml' }, dir: '/tmp/dev' } as const;

const state: DevState = {
  ...shared,
  nodes: [1, 2, 3].map((number) => ({
    state: number === 1 ? 'running' : 'stopped',
    spec: {
      ...shared,
      home: '',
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
    event: { time: '12:00:00', what: 'member-join' },
    text: `event ${index + 1}`,
  })),
  upSeconds: 83.9,
};

test('the screen shows members, stopped agents, the newest events, commands to try, and the keys', () => {
  expect(renderScreen(state, { columns: 100, rows: 19 }, noColors)).toEqual([
    ' Dashboard: http://127.0.0.1:7380 · 1 of 3 agents running · up 1:23',
    ' Configuration: agent.yaml (the agents restart when you edit it)',
    '',
    ' NAME         STATUS   GOSSIP          RPC             TAGS',
    ' dev-1        alive    127.0.0.1:7946  127.0.0.1:7373  a=,role=web',
    ' dev-2        failed   127.0.0.1:7947  127.0.0.1:7374  role=web',
    ' dev-3        stopped  127.0.0.1:7948  127.0.0.1:7375  ',
    ' mine\\x1b[2J  alive    127.0.0.1:7950  -               ',
    '',
    ' 12:00:00  member-join    event 29',
    ' 12:00:00  member-join    event 30',
    '',
    ' In another terminal, first run:  . /tmp/dev/env',
    ' tserf members -tag role=web  list the web servers',
    ' tserf event hello world      broadcast an event',
    " tserf monitor                watch an agent's log",
    ' tserf dashboard              sign in, to send from the dashboard',
    '',
    ' 1-3 crash/start · r restart · q quit',
  ]);
});

test('a long error is wrapped, so that its advice is visible', () => {
  const text = `${'cannot load it '.repeat(10)}(upgrade)`;
  const lines = [{ event: { time: '12:00:00', what: 'error' }, text }];

  const screen = renderScreen({ ...state, lines }, { columns: 80, rows: 24 }, noColors);

  expect(screen.join()).toContain('(upgrade)');
});

test.each([
  [80, 24],
  [80, 17],
  [40, 10],
  [20, 9],
  [200, 60],
  [5, 3],
])('it fits a terminal of %i × %i, with and without colors', (columns, rows) => {
  const plain = renderScreen(state, { columns, rows }, noColors);
  const colored = renderScreen(state, { columns, rows }, colors);

  expect(plain.length).toBeLessThanOrEqual(rows);
  for (const line of plain) expect([...line].length).toBeLessThanOrEqual(columns);
  expect(colored.map(stripVTControlCharacters)).toEqual(plain);
});
