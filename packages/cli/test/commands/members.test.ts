import { fakeAgent, fakeMember } from '@tserf/command/testing';
import { expect, test } from 'vitest';
import { run } from '../support/terminal.js';

const cluster = [
  fakeMember({ name: 'n5', port: 28950, status: 'failed' }),
  fakeMember({ name: 'n1', tags: { role: 'web', dc: 'east' } }),
  fakeMember({ name: 'n3', port: 28948 }),
];

test('members are printed in columns, sorted by name, their tags sorted by key', async () => {
  const { connect } = fakeAgent({ members: cluster });

  expect(await run(['members'], { connect })).toEqual({
    code: 0,
    stdout:
      'n1  127.0.0.1:28946  alive   dc=east,role=web\n' +
      'n3  127.0.0.1:28948  alive   \n' +
      'n5  127.0.0.1:28950  failed\n',
    stderr: '',
  });
});

test('on a terminal, services that are down are red', async () => {
  const tags = { down: 'redis,web', role: 'db' };
  const { connect } = fakeAgent({ members: [fakeMember({ name: 'n1', tags })] });
  const size = { columns: 80, rows: 20 };

  const { stdout } = await run(['members'], { connect, size });

  expect(stdout).toBe('n1  127.0.0.1:28946  alive  \x1b[31mdown=redis,web\x1b[39m,role=db\n');
});

test('-detailed adds the protocol versions', async () => {
  const { connect } = fakeAgent({ members: [fakeMember({ name: 'n1', tags: { role: 'db' } })] });

  const { stdout } = await run(['members', '-detailed'], { connect });

  expect(stdout).toBe(
    'n1  127.0.0.1:28946  alive  role=db  Protocol Version: 5  Available Protocol Range: [2, 5]\n',
  );
});

test('control characters in names and tags are escaped without breaking the columns', async () => {
  const members = [
    fakeMember({ name: 'ä', address: '::1', port: 1 }),
    fakeMember({ name: 'b\tc\n\x1b[2J', port: 2, tags: { p: 'x| y ' } }),
  ];
  const { connect } = fakeAgent({ members });

  const { stdout } = await run(['members'], { connect });

  expect(stdout).toBe(
    'b\\tc\\n\\x1b[2J  127.0.0.1:2  alive  p=x  y\nä              [::1]:1      alive\n',
  );
});

test('JSON output has its fields in order, and includes the protocol versions and sorted tags', async () => {
  const members = [
    fakeMember({ name: 'n2', status: 'left' }),
    fakeMember({ name: 'n1', tags: { role: '<a>&"q"\\z', '10': '', '9': 'ä' } }),
  ];
  const { connect } = fakeAgent({ members });

  const { stdout } = await run(['members', '-format=json'], { connect });

  expect(stdout).toBe(`{
  "members": [
    {
      "name": "n1",
      "addr": "127.0.0.1:28946",
      "port": 28946,
      "tags": {
        "10": "",
        "9": "ä",
        "role": "\\u003ca\\u003e\\u0026\\"q\\"\\\\z"
      },
      "status": "alive",
      "protocol": {
        "max": 5,
        "min": 2,
        "version": 5
      }
    },
    {
      "name": "n2",
      "addr": "127.0.0.1:28946",
      "port": 28946,
      "tags": {},
      "status": "left",
      "protocol": {
        "max": 5,
        "min": 2,
        "version": 5
      }
    }
  ]
}
`);
});

test.each([
  [['members', '-name=x'], '\n'],
  [['members', '-format', 'json'], '{\n  "members": null\n}\n'],
])('an empty result is not an error: %j', async (args, stdout) => {
  const { connect } = fakeAgent();

  expect(await run(args, { connect })).toEqual({ code: 0, stdout, stderr: '' });
});

test('the agent gets the filters unchanged', async () => {
  const agent = fakeAgent();
  const args = [
    '-name=n[12]',
    '-status',
    '(?i)ALIVE',
    '-tag',
    'a=b=c',
    '-tag=role=',
    '-tag',
    'a=x',
  ];

  await run(['members', ...args], { connect: agent.connect });

  const filter = { name: 'n[12]', status: '(?i)ALIVE', tags: { a: 'x', role: '' } };
  expect(agent.calls).toEqual([['membersFiltered', filter]]);
});

test('-role filters by the role tag, overrides -tag, and prints a warning', async () => {
  const agent = fakeAgent();
  const warning = "Deprecation warning: 'Role' has been replaced with 'Tags'\n";

  const first = await run(['members', '-role=web', '-format=json'], { connect: agent.connect });
  await run(['members', '-role=web', '-tag', 'role=db'], { connect: agent.connect });

  expect(first.stdout).toBe(`${warning}{\n  "members": null\n}\n`);
  expect(agent.calls).toMatchObject([
    ['membersFiltered', { tags: { role: 'web' } }],
    ['membersFiltered', { tags: { role: 'web' } }],
  ]);
});
