// @module-tag ci
import { chmod, mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { type CheckFilesOptions, checkConfigFiles } from '../../../src/main/config/check-files.js';
import { exposedSecrets } from '../../../src/main/config/exposed-secrets.js';
import { protocolSource } from '../../plugins/inline-protocol.js';

// Plugins are loaded in threads, which take a while to start from source on a busy machine.
vi.setConfig({ testTimeout: 240_000 });

let dir: string;
beforeEach(async () => {
  vi.stubEnv('TSERF_TRUSTED_NETWORK', 'true');
  dir = await mkdtemp(join(tmpdir(), 'tserf-check-'));
});
afterEach(() => vi.unstubAllEnvs());
afterEach(() => rm(dir, { recursive: true }));

async function write(name: string, text: string): Promise<string> {
  await writeFile(join(dir, name), text);
  return join(dir, name);
}

test('a data_dir may lack its parents, which the agent creates', async () => {
  const file = await write('a.yaml', `data_dir: ${join(dir, 'trial/data')}`);

  expect(await checkConfigFiles([file])).toMatchObject([{ problems: [] }]);
});

test('every file gets a report, even after an invalid one', async () => {
  const good = await write('good.yaml', 'tags: { version: 1.10 }');
  const bad = await write('bad.yaml', 'bind: 1\nprofil: lan');
  const missing = join(dir, 'missing');

  expect(await checkConfigFiles([missing, bad, good])).toEqual([
    {
      file: missing,
      problems: [`Error reading '${missing}': open ${missing}: no such file or directory`],
      warnings: [],
      notes: [],
      unresolvedCount: 0,
      unchecked: [],
    },
    {
      file: bad,
      problems: [
        `${bad}:1:7: 'bind' must be a string, got the number 1`,
        `${bad}:2:1: 'profil' is not a known key, did you mean 'profile'?`,
      ],
      warnings: [],
      notes: [],
      unresolvedCount: 0,
      unchecked: [],
    },
    { file: good, problems: [], warnings: [], notes: [], unresolvedCount: 0, unchecked: [] },
  ]);
});

test('all invalid values are reported', async () => {
  const file = await write('a.yaml', 'log_level: x\nprofile: y\nprotocol: 9');

  const [report] = await checkConfigFiles([file]);

  expect(report?.problems.map((line) => line.slice(0, `${file}:1:1`.length))).toEqual([
    `${file}:1:1`,
    `${file}:2:1`,
    `${file}:3:1`,
  ]);
});

test('an unknown key does not hide other errors', async () => {
  const file = await write('a.yaml', 'log_level: FOO\nnope: 1\nbind: 5\nprofile: y');

  const [report] = await checkConfigFiles([file]);

  expect(report?.problems).toEqual([
    `${file}:2:1: 'nope' is not a known key`,
    `${file}:3:7: 'bind' must be a string, got the number 5`,
    `${file}:1:1: Invalid log level: FOO. Valid log levels are: [TRACE DEBUG INFO WARN ERR]`,
    `${file}:4:1: Unknown profile: y (choose lan, wan or local)`,
  ]);
});

test('the size of tags does not matter for protocol 2, which does not send them', async () => {
  const tags = `tags: { a: ${'x'.repeat(600)} }`;
  const now = await write('now.yaml', tags);
  const old = await write('old.yaml', `${tags}\nprotocol: 2`);

  expect((await checkConfigFiles([now]))[0]?.problems).toHaveLength(1);
  expect((await checkConfigFiles([old]))[0]?.problems).toEqual([]);
});

test('individually valid files can be invalid together', async () => {
  const tags = await write('1.yaml', 'tags: { role: web }');
  const file = await write('2.yaml', 'tags_file: ./tags.json');

  expect((await checkConfigFiles([tags])).flatMap(({ problems }) => problems)).toEqual([]);
  expect((await checkConfigFiles([file])).flatMap(({ problems }) => problems)).toEqual([]);
  expect((await checkConfigFiles([tags, file])).map(({ problems }) => problems)).toEqual([
    [],
    [expect.stringMatching(/2\.yaml:1:1: Tags config not allowed while using tag files/)],
  ]);
});

test('each file of a directory is checked', async () => {
  await mkdir(join(dir, 'sub'));
  await write('a.json', '{}');
  await write('b.txt', 'no');
  await write('c.yml', 'role: web');

  expect(await checkConfigFiles([dir])).toEqual([
    {
      file: join(dir, 'a.json'),
      problems: [],
      warnings: [],
      notes: [],
      unresolvedCount: 0,
      unchecked: [],
    },
    {
      file: join(dir, 'c.yml'),
      problems: [],
      warnings: [
        `${join(dir, 'c.yml')}: Deprecation warning: 'Role' has been replaced with 'Tags'`,
      ],
      notes: [],
      unresolvedCount: 0,
      unchecked: [],
    },
  ]);
});

test('everything that an agent cannot use on this host is reported, in file order', async () => {
  const problems = [
    [
      'bind: ::1',
      'Invalid bind address: address ::1: too many colons in address (write [::1]:7946)',
    ],
    ['advertise: 10.0.0.5:99999', 'Invalid advertise address: address 99999: invalid port'],
    ['interface: nope0', 'Invalid network interface: '],
    ['rpc_addr: 203.0.113.1:7373', "'rpc_addr': cannot listen on 203.0.113.1: "],
    [
      'statsd_addr: localhost',
      "'statsd_addr': address localhost: missing port in address (write localhost:8125)",
    ],
    [
      'statsite_addr: "::1"',
      "'statsite_addr': address ::1: too many colons in address (write [::1]:8125)",
    ],
    ['start_join: ["10.0.0.5:x"]', "'start_join[0]': "],
    ['retry_join: [/web]', "'retry_join[0]': empty node name provided"],
    [
      'event_handlers: [user=/nonexistent/y x]',
      "'event_handlers[0]': cannot run /nonexistent/y: no such file",
    ],
    [
      'handlers: [{ script: /nonexistent/x, on: user }]',
      "'handlers[0]': cannot run /nonexistent/x: no such file",
    ],
    ['node_name: "a\\x01b"', "'node_name' is not a valid name: control character"],
    ['keyring_file: /nonexistent', "'keyring_file': stat /nonexistent: no such file or directory"],
    ['tags_file: /nonexistent/tags', "'tags_file': cannot write to /nonexistent: no such file"],
    [
      'snapshot_path: /nonexistent/x',
      "'snapshot_path': cannot write to /nonexistent: no such file",
    ],
  ] as const;
  const file = await write('a.yaml', problems.map(([line]) => line).join('\n'));

  const [report] = await checkConfigFiles([file]);

  const found = report?.problems.map((problem) => problem.replace(/^.*?:(\d+):\d+: /, '$1 '));
  expect(found).toEqual(
    problems.map(([, text], index) =>
      expect.stringMatching(new RegExp(`^${index + 1} ${literal(text)}`)),
    ),
  );
});

test('isForOtherHost skips the checks of this host', async () => {
  const file = await write(
    'a.yaml',
    'interface: nope0\nbind: nowhere.invalid\nkeyring_file: /nonexistent\nsnapshot_path: /nonexistent/x',
  );

  expect(await checkConfigFiles([file], { isForOtherHost: true })).toEqual([
    { file, problems: [], warnings: [], notes: [], unresolvedCount: 0, unchecked: [] },
  ]);
});

test('an event without a script is refused, with the quotes that YAML needs', async () => {
  const file = await write(
    'a.yaml',
    'event_handlers: [member-join,member-failed=./x.sh, user=query]',
  );

  expect((await checkConfigFiles([file]))[0]?.problems).toEqual([
    `${file}:1:18: Invalid event script: 'member-join' is an event, not a script (write "member-join,member-failed=./x.sh", with the quotes)`,
    `${file}:1:52: Invalid event script: 'query' is an event, not a script (write "user=query", with the quotes)`,
  ]);
});

function literal(text: string): string {
  return text.replace(/[[\]().]/g, '\\$&');
}

test('plugins that share a name cause a warning', async () => {
  await write('pager.mjs', `export default { name: 'pager', onMembers() {} };`);
  await write('siren.mjs', `export default { name: 'siren', onMembers() {} };`);
  const file = await write(
    'a.yaml',
    'handlers: [{ use: ./pager.mjs, name: alarm }, { use: ./siren.mjs, name: alarm }]',
  );

  expect((await checkConfigFiles([file]))[0]?.warnings).toEqual([
    `${file}: Warning: two entries in 'handlers' are named 'alarm'; give each a 'name'`,
  ]);
});

test('a plugin that serves queries from other members can have only one entry', async () => {
  const protocol = protocolSource('pager', { queries: { page: 'member' } });
  await write('pager.mjs', `export default { name: 'pager', protocol: ${protocol}, setup() {} };`);
  const first = await write('a.yaml', 'handlers:\n- use: ./pager.mjs');
  const second = await write('b.yaml', 'handlers:\n- use: ./pager.mjs\n  name: other');

  const reason = `only one handler can use plugin 'pager' (entries with the same 'use' and 'name' are merged)`;
  expect((await checkConfigFiles([dir])).map(({ problems }) => problems)).toEqual([
    [],
    [`${second}:2:3: 'handlers[0].use': ${reason}; conflicts with ${first}:2:3`],
  ]);
});

test('a plugin that declares queries accepts any events', async () => {
  await write(
    'news.mjs',
    `export default { name: 'news', protocol: ${protocolSource('news', { queries: { read: 'read' } })}, setup() {} };`,
  );
  const file = await write('a.yaml', 'handlers:\n- use: ./news.mjs\n  on: user:deploy');

  expect(await checkConfigFiles([file])).toMatchObject([{ problems: [] }]);
});

test('errors in a plugin entry are reported with their positions', async () => {
  const zod = import.meta.resolve('zod');
  await write(
    'pager.mjs',
    `import { z } from '${zod}';
     export default { name: 'pager', onMembers() {}, options: z.strictObject({ grace: z.number(), url: z.string().optional() }) };`,
  );
  const event = await write(
    'a.yaml',
    'handlers:\n- use: ./pager.mjs\n  on: user:deploy\n  with: { grace: 1 }',
  );
  const key = await write('b.yaml', 'handlers:\n- use: ./pager.mjs\n  with:\n    grcae: 1');

  const members = await write(
    'c.yaml',
    'handlers:\n- use: ./pager.mjs\n  once: true\n  with: { grace: 1 }',
  );

  const several = await write(
    'd.yaml',
    'handlers:\n- use: ./pager.mjs\n  with:\n    grace: x\n    ulr: y\n    more: z',
  );

  const none = await write('e.yaml', 'handlers:\n- use: ./pager.mjs');

  const files = [event, key, members, several, none];
  const reports = (await Promise.all(files.map((file) => checkConfigFiles([file])))).flat();

  expect(reports.flatMap(({ problems }) => problems)).toEqual([
    `${event}:3:3: 'handlers[0].on': plugin 'pager' has no onUser function, so it never runs for user:deploy`,
    `${key}:4:5: 'handlers[0].with.grcae': unknown key, did you mean 'grace'?`,
    `${members}:3:3: 'handlers[0].once' applies only to user events and queries, and plugin 'pager' handles neither`,
    `${several}:4:5: 'handlers[0].with.grace' must be a number, got a string`,
    `${several}:5:5: 'handlers[0].with.ulr': unknown key, did you mean 'url'?`,
    `${several}:6:5: 'handlers[0].with.more': unknown key`,
    `${none}:2:3: 'handlers[0].with.grace' is missing: it must be a number`,
  ]);
});

test('a schedule that can never run is reported with its line number', async () => {
  await write('timed.mjs', "export default { name: 'timed', onSchedule() {} };");
  await write('untimed.mjs', "export default { name: 'untimed', onUser() {} };");
  const entries = [
    '- script: "true"\n  cron: 0 25 * * *',
    '- script: "true"\n  timezone: Mars\n  cron: "@daily"',
    '- use: ./untimed.mjs\n  every: 5m',
    '- use: ./timed.mjs',
  ];
  const file = await write('agent.yaml', `handlers:\n${entries.join('\n')}`);

  const [report] = await checkConfigFiles([file]);

  expect(report?.problems.map((problem) => problem.slice(file.length))).toMatchInlineSnapshot(`
    [
      ":3:3: 'handlers[0].cron': Invalid value for hour: 25 (example: "30 3 * * mon-fri")",
      ":5:3: 'handlers[1].timezone': unknown time zone 'Mars' (example: America/New_York)",
      ":8:3: 'handlers[2].every': plugin 'untimed' has no onSchedule function",
      ":9:3: 'handlers[3].use': plugin 'timed' only runs on a schedule: add 'every' or 'cron', or pass -every to tserf dev",
    ]
  `);
});

test('world-readable secrets cause a warning that does not reveal them', async () => {
  // Use /tmp, because other users may not have access to this user's temporary directory.
  await rm(dir, { recursive: true });
  dir = await mkdtemp('/tmp/tserf-check-');
  const keys = await write('keys', '["HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8="]');
  const file = await write('agent.yaml', `rpc_auth: hidden\nkeyring_file: ${keys}`);
  const warnings = async (dirMode: number, mode: number) => {
    await Promise.all([chmod(dir, dirMode), chmod(file, mode), chmod(keys, mode)]);
    return (await checkConfigFiles([file]))[0]?.warnings;
  };

  expect(await warnings(0o755, 0o644)).toEqual([
    `${file}: Warning: every user on this machine can read 'rpc_auth' (run: chmod o= ${file})`,
    `${file}: Warning: every user on this machine can read the keys (run: chmod o= ${keys})`,
  ]);
  const handlers = [{ use: 'a', with: { url: 'smtp://ada@example.com:p/w@host' } }];
  expect(
    await exposedSecrets(file, { settings: { handlers }, origin: () => undefined }),
  ).toHaveLength(1);
  expect(await warnings(0o750, 0o644)).toEqual([]);
  expect(await warnings(0o755, 0o640)).toEqual([]);
});

test('a token in place of its SHA-256 is refused and not shown, and an unknown permission is refused', async () => {
  const file = await write(
    'a.yaml',
    'tokens: [{ name: ci, sha256: hidden, permissions: [write] }]',
  );

  const problems = (await checkConfigFiles([file]))[0]?.problems.join('\n');

  expect(problems).toMatch(/must be the SHA-256.*\n.*unknown permission 'write'/);
  expect(problems).not.toContain('hidden');
});

test("a forgotten 'unsigned' does not silently turn off the operators", async () => {
  const options = `{ '~standard': { version: 1, validate: (value) => ({ value }) } }`;
  await write(
    'ship.mjs',
    `export default { name: 'ship', takesSignedCommands: { roles: ['ship.*'], unless: 'unsigned' }, options: ${options}, onMembers() {} };`,
  );
  const trust = `operators: ${await write('operators', '')}\ntrust_domain: shop`;
  const handlers = 'handlers:\n- use: ./ship.mjs\n  with: { unsigned: true }';

  const [report] = await checkConfigFiles([await write('a.yaml', `${trust}\n${handlers}`)]);

  expect(report?.problems).toEqual([expect.stringContaining("would ignore 'operators'")]);
});

describe('for another machine', () => {
  const check = async (text: string, options: CheckFilesOptions = {}) =>
    (
      await checkConfigFiles([await write('a.yaml', text)], { isForOtherHost: true, ...options })
    )[0];

  test.each(['strictObject', 'object'])(
    'a plugin with z.%s rejects a misspelled option',
    async (kind) => {
      await write(
        'pool.mjs',
        `import { z } from '${import.meta.resolve('zod')}';
       export default { name: 'pool', onMembers() {}, options: z.${kind}({ drain: z.string().optional() }) };`,
      );

      const report = await check('handlers:\n- use: ./pool.mjs\n  with: { drian: 3s }');

      expect(report?.problems).toEqual([
        `${join(dir, 'a.yaml')}:3:11: 'handlers[0].with.drian': unknown key, did you mean 'drain'?`,
      ]);
    },
  );

  test('a provider rejects a misspelled key', async () => {
    const report = await check(
      'retry_join: ["provider=dns name=seeds.example.com sever=10.0.0.53"]',
    );

    expect(report?.problems).toEqual([expect.stringContaining("'sever': unknown key")]);
  });

  test('plugins that are not installed here are reported as unchecked', async () => {
    const report = await check(
      'handlers: [{ use: ./absent.mjs }]\nretry_join: ["provider=@acme/inventory rack=7"]',
    );

    expect(report).toMatchObject({
      problems: [],
      notes: [],
      unchecked: [
        expect.stringMatching(/:1:14: .*absent\.mjs; its options were not checked$/),
        expect.stringMatching(/:2:14: .*is not installed.*; its options were not checked$/),
      ],
    });
  });

  test('the short name of a built-in plugin is an error, but a similar one may be a package', async () => {
    const report = await check('handlers: [{ use: config_push }, { use: deployer }]');

    expect(report).toMatchObject({
      problems: [expect.stringContaining('"@tserf/handlers/config-push"')],
      notes: [],
      unchecked: [expect.stringContaining("'deployer' is not installed")],
    });
  });

  test('a misspelled plugin in an installed package is an error', async () => {
    const report = await check('handlers: [{ use: "zod/deplyo" }]');

    expect(report).toMatchObject({
      problems: [expect.stringContaining('has no plugin')],
      notes: [],
      unchecked: [],
    });
  });

  test('missing operators are an error only if the machine has no other files', async () => {
    const text = 'bind: 127.0.0.1\nhandlers: [{ script: ./x.sh, on: user, signed: true }]';
    const missing = [expect.stringContaining("needs the 'operators' setting")];

    expect(await check(text)).toMatchObject({ problems: [], warnings: missing });
    expect(await check(text, { hasOtherFiles: false })).toMatchObject({ problems: missing });
  });
});

test("'signed: true' names the queries of a plugin that it would not cover", async () => {
  const signed = { permission: 'plugin', signed: 'backup' } as const;
  const protocol = protocolSource('store', {
    queries: { status: 'read', wipe: 'plugin', sync: 'member', backup: signed },
  });
  await write('store.mjs', `export default { name: 'store', protocol: ${protocol}, setup() {} };`);
  const trust = `operators: ${await write('operators', '')}\ntrust_domain: shop`;
  const check = async (text: string) =>
    (await checkConfigFiles([await write('a.yaml', text)]))[0]?.problems;

  expect(await check(`${trust}\nhandlers:\n- use: ./store.mjs\n  signed: true`)).toEqual([
    expect.stringContaining("would not cover these queries of plugin 'store': 'wipe', 'sync' ("),
  ]);
  expect(await check('handlers:\n- use: ./store.mjs')).toEqual([
    expect.stringContaining("plugin 'store' needs the 'operators' setting"),
  ]);
});

test('a socket needs a directory that is not world-writable, but it does not have to exist', async () => {
  const check = async (socket: string) => {
    const [report] = await checkConfigFiles([await write('a.yaml', `rpc_socket: ${socket}`)]);
    return report?.problems;
  };

  expect(await check('/tmp/rpc.sock')).toEqual([expect.stringContaining('/tmp/tserf/rpc.sock')]);
  expect(await check(`/tmp/tserf-missing-${process.pid}/rpc.sock`)).toEqual([]);
});
