// @module-tag ci
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { dirname, join } from 'node:path';
import { Client } from '@tserf/client';
import { describe, expect, test, vi } from 'vitest';
import { freePort } from '../../../../test/harness/ports.js';
import type { AgentFlags } from '../../src/main/config/flags.js';
import { loopback } from '../loopback.js';
import {
  configured,
  eventually,
  local,
  RunningAgent,
  silentListener,
  streaming,
} from '../running.js';

vi.setConfig({ testTimeout: 120_000, maxConcurrency: 4 });

/**
 * The `local` profile allows one second for a join, which a busy machine can exceed. The `wan`
 * profile allows 30 seconds.
 */
const patient = { profile: 'wan' };

function accepts(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1');
    socket.once('connect', () => resolve(true)).once('error', () => resolve(false));
    socket.once('connect', () => socket.destroy());
  });
}

// These tests don't run concurrently, because each engine thread compiles its sources, and
// simultaneous starts would starve each other on a busy machine.
describe('startup', () => {
  test("prints exactly Serf's lines, and then the log", async () => {
    const agent = new RunningAgent({ ...local('web-1'), tag: ['role=web'] });
    await agent.until(streaming);

    agent.signal('SIGINT');

    expect(await agent.exitCode).toBe(0);
    expect(agent.stdout).toMatch(
      new RegExp(
        '^==> Starting Serf agent\\.\\.\\.\n' +
          '==> Starting Serf agent RPC\\.\\.\\.\n' +
          '==> Serf agent running!\n' +
          "                      Node name: 'web-1'\n" +
          "                      Bind addr: '127\\.0\\.0\\.1:[1-9]\\d+'\n" +
          "                       RPC addr: '127\\.0\\.0\\.1:[1-9]\\d+'\n" +
          '                      Encrypted: false\n' +
          '                       Snapshot: false\n' +
          '                        Profile: local\n' +
          '    Message Compression Enabled: true\n' +
          '\n' +
          '==> Log data will now stream in as it occurs:\n' +
          '\n' +
          '    \\d{4}/\\d\\d/\\d\\d \\d\\d:\\d\\d:\\d\\d \\[INFO\\] agent: Serf agent starting\n' +
          '(    .*\n)*' +
          '    .*\\[INFO\\] serf: EventMemberJoin: web-1 127\\.0\\.0\\.1\n' +
          '(    .*\n)*' +
          '==> Caught signal: interrupt\n' +
          '==> Gracefully shutting down agent\\.\\.\\.\n' +
          '    .*\\[INFO\\] agent: requesting graceful leave from Serf\n' +
          '(    .*\n)*' +
          '    .*\\[INFO\\] agent: requesting serf shutdown\n' +
          '    .*\\[INFO\\] agent: shutdown complete\n$',
      ),
    );
    expect(agent.stdout).not.toContain('Shutdown without a Leave');
    expect(agent.listeners).toBe(0);
  });

  test('accepts RPC clients before the engine runs', async () => {
    const rpc = await freePort();
    const agent = new RunningAgent({ ...local('a'), 'rpc-addr': `127.0.0.1:${rpc}` });

    await expect.poll(() => accepts(rpc), { interval: 1, timeout: 50_000 }).toBe(true);
    expect(agent.stdout).not.toContain('running!');

    agent.signal('SIGTERM');
    expect(await agent.exitCode).toBe(1);
  });

  test('accepts RPC clients before it loads plugins, and checks each in one thread', async () => {
    const rpc = await freePort();
    const { configPaths: [file = ''] = [] } = configured(
      'yaml',
      `rpc_addr: 127.0.0.1:${rpc}\nhandlers: [{ use: ./early.mjs, thread: true }]`,
    );
    const steps = `${file}.steps`;
    // This plugin connects to the RPC port while it loads, so it fails to load if the port is still
    // closed.
    const plugin = `
      import { once } from 'node:events';
      import { appendFileSync } from 'node:fs';
      import { connect } from 'node:net';
      const step = (name) => appendFileSync(${JSON.stringify(steps)}, name + ' ');
      const socket = connect(${rpc}, '127.0.0.1');
      await once(socket, 'connect');
      socket.destroy();
      step('load');
      export default { name: 'early', setup: () => step('setup'), onUser() {} };`;
    writeFileSync(join(dirname(file), 'early.mjs'), plugin);
    const agent = new RunningAgent({
      node: 'a',
      bind: '127.0.0.1:0',
      profile: 'local',
      configPaths: [file],
    });
    await agent.until(streaming);

    await eventually(() => readFileSync(steps, 'utf8').includes('setup'));
    expect(readFileSync(steps, 'utf8')).toBe('load load setup ');

    agent.signal('SIGTERM');
    expect(await agent.exitCode).toBe(1);
  });

  test('is followed by a reload if SIGHUP arrived in the meantime', async () => {
    const agent = new RunningAgent(local('a'));
    agent.signal('SIGHUP');

    await agent.until('Nothing has changed');

    expect(agent.stdout).toMatch(/^==> Caught signal: hangup\n(.|\n)*running!(.|\n)*Reloading/);
    agent.signal('SIGTERM');
    await agent.exitCode;
  });

  test('warns when RPC has no token and is reachable from other hosts', async () => {
    const warning = /\[WARN\] agent\.ipc: RPC at .* needs no token/;
    const open = new RunningAgent({ ...local('a'), 'rpc-addr': '0.0.0.0:0' });
    const withToken = new RunningAgent({ ...local('b'), 'rpc-addr': ':0', 'rpc-auth': 'x' });
    for (const agent of [open, withToken]) await agent.until(streaming);

    expect(open.stdout).toMatch(warning);
    expect(withToken.stdout).not.toMatch(warning);

    for (const agent of [open, withToken]) agent.signal('SIGTERM');
    await Promise.all([open.exitCode, withToken.exitCode]);
  });

  test('serves RPC before it joins', async () => {
    await using silent = await silentListener();
    const rpc = await freePort();
    const agent = new RunningAgent({
      ...local('a'),
      'rpc-addr': `127.0.0.1:${rpc}`,
      ...patient,
      join: [`127.0.0.1:${silent.port}`],
    });
    await agent.until('==> Joining cluster...(replay: false)');

    await using client = await Client.connect({ address: `127.0.0.1:${rpc}` });
    expect(await client.members()).toMatchObject([{ name: 'a' }]);

    agent.signal('SIGTERM');
    expect(await agent.exitCode).toBe(1);
  });

  test('reports how many addresses responded to the join', async () => {
    const port = await freePort();
    const first = new RunningAgent({ ...local('a'), ...patient, bind: `127.0.0.1:${port}` });
    await first.until(streaming);
    const join = [`127.0.0.1:${port}`];
    const second = new RunningAgent({ ...local('b'), ...patient, join, replay: true });
    await second.until(streaming);

    expect(second.stdout).toContain(
      '==> Joining cluster...(replay: true)\n    Join completed. Synced with 1 initial agents\n\n',
    );

    for (const agent of [first, second]) agent.signal('SIGTERM');
    expect(await Promise.all([first.exitCode, second.exitCode])).toEqual([1, 1]);
  });

  test('uses files and flags; flags win', async () => {
    const agent = new RunningAgent({
      ...local('from-flag'),
      ...configured('yaml', 'node_name: from-file\nlog_level: warn\nbind: 127.0.0.1:1'),
    });
    await agent.until(streaming);
    agent.signal('SIGTERM');

    expect(await agent.exitCode).toBe(1);
    expect(agent.stdout).toContain("Node name: 'from-flag'");
    expect(agent.stdout).toContain('[WARN] serf: Shutdown without a Leave');
    expect(agent.stdout).not.toContain('[INFO]');
  });

  test('first prints warnings about questionable settings', async () => {
    const agent = new RunningAgent({
      ...local('a'),
      role: 'web',
      'retry-interval': '1ms',
      'broadcast-timeout': '10ms',
      ...configured('json', '{"enable_compression":false,"rejoin_after_leave":true}'),
    });
    await agent.until(streaming);
    agent.signal('SIGTERM');
    await agent.exitCode;

    expect(agent.stdout).toMatch(
      new RegExp(
        "^==> Deprecation warning: 'Role' has been replaced with 'Tags'\n" +
          "==> Warning: 'RetryInterval' is too low\\. Setting to 1s\n" +
          "==> Warning: 'BroadcastTimeout' is too low\\. Setting to 1s\n" +
          "==> Warning: 'RejoinAfterLeave' enabled without snapshot file\n" +
          "==> Warning: 'enable_compression' has no effect in a file; use -disable-compression\n" +
          '==> Starting Serf agent',
      ),
    );
    expect(agent.stdout).toContain('Message Compression Enabled: true');
  });
});

describe.concurrent('a failed startup prints one line with the reason and a remedy:', () => {
  const before: [Partial<AgentFlags>, RegExp][] = [
    [{ tag: ['foo'] }, /^Error: Invalid tag: 'foo' \(write -tag name=value\)$/],
    [{ tag: ['=x'] }, /^Error: Invalid tag: '=x'/],
    [{ 'retry-interval': '5' }, /^Error: time: missing unit in duration "5" \(-retry-interval /],
    [{ 'broadcast-timeout': 'x' }, /^Error: time: invalid duration "x" \(-broadcast-timeout /],
    [
      { configPaths: ['/nonexistent.json'] },
      /^Error reading '\/nonexistent\.json': open \/nonexistent\.json: no such file or directory$/,
    ],
    [
      { iface: 'nope0' },
      /^Invalid network interface: route ip\+net: no such network interface \(available interfaces: .*lo/,
    ],
    [
      { 'log-level': 'warning' },
      /^Invalid log level: WARNING\. Valid log levels are: \[TRACE DEBUG INFO WARN ERR\]$/,
    ],
    [
      { bind: '::1' },
      /^Invalid bind address: address ::1: too many colons in address \(write \[::1\]:7946\)$/,
    ],
    [{ bind: '127.0.0.1:99999' }, /^Invalid bind address: address 99999: invalid port \(/],
    [{ bind: '1.2.3.4.5' }, /^Invalid bind address: lookup 1\.2\.3\.4\.5: no such host \(/],
    [{ iface: loopback, bind: '127.0.0.2' }, /^Interface 'lo0?' has no '127\.0\.0\.2' address \(/],
    [
      { advertise: '::1' },
      /^Invalid advertise address: address ::1: too many colons in address \(/,
    ],
    [
      { encrypt: 'abc' },
      /^Invalid encryption key: illegal base64 data at input byte 0 \(a key must be 16, 24 or 32 bytes in base64/,
    ],
    [{ profile: 'LAN' }, /^Unknown profile: LAN \(choose lan, wan or local\)$/],
  ];

  test.each(before)('before the engine starts: %j', async (flags, line) => {
    const agent = new RunningAgent({ ...local('a'), ...flags });

    expect(await agent.exitCode).toBe(1);
    expect(agent.stdout.split('\n')).toEqual([expect.stringMatching(/^==> /), '']);
    expect(agent.stdout.slice(4, -1)).toMatch(line);
  });

  test.each([
    ['{"mdns":{"interface":"lo"}}', 'mDNS interface specified without enabling mDNS discovery'],
    ['{"reconnect_interval":"-5s"}', "'reconnect_interval' must not be negative: -5s"],
  ])('%s', async (text, line) => {
    const flags = configured('json', text);
    const agent = new RunningAgent({ ...local('a'), ...flags });

    expect(await agent.exitCode).toBe(1);
    expect(agent.stdout).toMatch(`==> ${line} in ${flags.configPaths?.[0]}:1:`);
  });

  const setup = '==> Starting Serf agent...\n==> Failed to setup the Serf agent: ';
  const creating =
    '==> Starting Serf agent...\n==> Failed to start the Serf agent: Error creating Serf: ';
  test.each([
    [{ protocol: 1 }, `${creating}Protocol version '1' too low. Must be in range: [2, 5]\n`],
    [{ protocol: 6 }, `${creating}Protocol version '6' too high. Must be in range: [2, 5]\n`],
    [
      { tag: [`a=${'x'.repeat(600)}`] },
      `${creating}Encoded length of tags exceeds limit of 512 bytes\n`,
    ],
    [
      { encrypt: 'YWJj' },
      `${creating}Failed to create memberlist: key size must be 16, 24 or 32 bytes (`,
    ],
    [
      { bind: ':0' },
      `${creating}Failed to create memberlist: failed to get final advertise address: `,
    ],
    [
      { 'keyring-file': '/nonexistent' },
      `${setup}stat /nonexistent: no such file or directory (if this node has run before, its state is gone: restore / `,
    ],
    [
      { 'tags-file': '/x', tag: ['a=b'] },
      `${setup}Tags config not allowed while using tag files (`,
    ],
    [{ 'tags-file': '/usr' }, `${setup}Failed to read tags file: read /usr: is a directory (`],
    [{ 'tags-file': '/etc/passwd' }, `${setup}Failed to decode tags file: `],
    [
      { 'keyring-file': '/x', encrypt: 'HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8=' },
      `${setup}Encryption key not allowed while using a keyring (`,
    ],
    [
      { 'rpc-addr': '127.0.0.1' },
      '==> Starting Serf agent...\n==> Error starting RPC listener: listen tcp: address 127.0.0.1: missing port in address (write 127.0.0.1:7373)\n',
    ],
  ] as [Partial<AgentFlags>, string][])('after that: %j', async (flags, text) => {
    const agent = new RunningAgent({ ...local('a'), ...flags });

    expect(await agent.exitCode).toBe(1);
    expect(agent.stdout.startsWith(text)).toBe(true);
    expect(agent.stdout.split('\n')).toHaveLength(3);
  });

  test.each(['bind', 'rpc-addr', 'health-addr'])('the port of -%s is taken', async (flag) => {
    await using taken = await silentListener();
    const agent = new RunningAgent({ ...local('a'), [flag]: `127.0.0.1:${taken.port}` });

    expect(await agent.exitCode).toBe(1);
    const holder = existsSync('/proc/net/tcp')
      ? `the process ${process.pid}, .* of the user .*`
      : 'another process';
    expect(agent.stdout).toMatch(
      new RegExp(
        `:${taken.port}: (bind: )?address already in use \\(${holder} has this port: stop it, or choose another port with .*-${flag}\\)\n$`,
      ),
    );
  });

  test('the directory of the snapshot does not exist', async () => {
    const agent = new RunningAgent({ ...local('a'), snapshot: '/nonexistent/snapshot' });

    expect(await agent.exitCode).toBe(1);
    expect(agent.stdout).toMatch(
      /open \/nonexistent\/snapshot: no such file or directory \(choose a file in an existing directory .*\)\n$/,
    );
  });

  test('no join address responds', async () => {
    const dead = await freePort();
    const agent = new RunningAgent({ ...local('a'), join: [`127.0.0.1:${dead}`] });

    expect(await agent.exitCode).toBe(1);
    expect(agent.stdout.slice(agent.stdout.indexOf('==> Joining'))).toBe(
      '==> Joining cluster...(replay: false)\n' +
        '==> 1 error occurred:\n' +
        `\t* failed to join 127.0.0.1:${dead}: dial tcp 127.0.0.1:${dead}: connect: connection refused\n\n\n` +
        '==> No agent could be joined: check the -join address, start an agent there, or use -retry-join to keep trying\n',
    );
  });

  test('a host name cannot be resolved, whatever it contains', async () => {
    const agent = new RunningAgent({ ...local('a'), join: ['letsencrypt.invalid:7946'] });

    expect(await agent.exitCode).toBe(1);
    expect(agent.stdout).toMatch(
      /\n==> use an IP address, or a name that this host can resolve\n$/i,
    );
  });

  test('the cluster has a different key', async () => {
    const port = await freePort();
    const first = new RunningAgent({
      ...local('a'),
      ...patient,
      bind: `127.0.0.1:${port}`,
      encrypt: 'HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8=',
    });
    await first.until(streaming);
    const second = new RunningAgent({ ...local('b'), ...patient, join: [`127.0.0.1:${port}`] });

    expect(await second.exitCode).toBe(1);
    expect(second.stdout).toContain(
      'shares no encryption key with the cluster; configure it with one of the cluster keys\n',
    );

    first.signal('SIGTERM');
    await first.exitCode;
  });
});
