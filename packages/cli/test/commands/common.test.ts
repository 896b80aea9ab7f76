import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fakeAgent } from '@tserf/command/testing';
import { describe, expect, test } from 'vitest';
import { run } from '../support/terminal.js';

/**
 * Every command that talks to an agent, with valid arguments, its first request, and its error
 * prefix.
 */
const rpcCommands: [name: string, args: string[], request: string, prefix: string][] = [
  ['event', ['deploy'], 'event', 'Error sending event: '],
  ['force-leave', ['n1'], 'forceLeave', 'Error force leaving: '],
  ['handlers', [], 'handlers', 'Error retrieving handlers: '],
  ['handlers', ['-all'], 'query', 'Error retrieving handlers: '],
  ['info', [], 'stats', 'Error querying agent: '],
  ['join', ['10.0.0.5'], 'join', 'Error joining the cluster: '],
  ['keys', ['-list'], 'listKeys', 'Failed to gather member keys: '],
  ['leave', [], 'leave', 'Error leaving: '],
  ['members', [], 'membersFiltered', 'Error retrieving members: '],
  ['monitor', [], 'events', 'Error starting stream: '],
  ['query', ['load'], 'query', 'Error sending query: '],
  ['reachability', [], 'members', 'Error getting members: '],
  ['rtt', ['n1'], 'stats', 'Error querying agent: '],
  ['rtt', ['n1', 'n2'], 'coordinate', 'Error getting coordinates: '],
  ['tags', ['-set=a=b'], 'updateTags', 'Error setting tags: '],
];

test.each(rpcCommands)(
  '%s %j reports a rejected request, and closes the connection',
  async (name, args, request, prefix) => {
    const agent = fakeAgent({ refuse: { [request]: 'Authentication required' } });

    expect(await run([name, ...args], { connect: agent.connect })).toEqual({
      code: 1,
      stdout: expect.stringMatching(
        new RegExp(`^(==> .*\n\n)?${prefix}Authentication required\n$`),
      ),
      stderr: '',
    });
    expect(agent.isClosed()).toBe(true);
  },
);

test.each([
  [{}, [], undefined, ''],
  [{ SERF_RPC_ADDR: 'a:1', SERF_RPC_AUTH: 't' }, [], 'a:1', 't'],
  [{ SERF_RPC_ADDR: '', SERF_RPC_AUTH: '' }, [], undefined, ''],
  [{ SERF_RPC_ADDR: 'a:1', TSERF_RPC_ADDR: 'b:2' }, [], 'b:2', ''],
  [{ SERF_RPC_AUTH: 's', TSERF_RPC_AUTH: 't' }, [], undefined, 't'],
  [{ SERF_RPC_ADDR: 'a:1', SERF_RPC_AUTH: 't' }, ['-rpc-addr=c:3', '--rpc-auth', 'u'], 'c:3', 'u'],
  [{ SERF_RPC_ADDR: 'a:1', SERF_RPC_AUTH: 't' }, ['-rpc-addr=', '-rpc-auth='], '', ''],
])(
  'with the environment %j and the flags %j, it connects to "%s" with the token "%s"',
  async (env, flags, address, authKey) => {
    const agent = fakeAgent();

    await run(['members', ...flags], { connect: agent.connect, env });

    expect(agent.targets).toMatchObject([{ address, authKey }]);
  },
);

test('a bug is not reported as an agent error', async () => {
  const { connect } = fakeAgent({ connectError: new TypeError('no such function') });

  await expect(run(['members'], { connect })).rejects.toThrow(TypeError);
});

describe('on a terminal, a connection failure suggests a fix', () => {
  test.each([
    ['127.0.0.1:1', 'dial tcp 127.0.0.1:1: connect: connection refused', /tserf agent.*-rpc-addr/],
    ['::1', 'dial tcp: address ::1: too many colons in address', /: -rpc-addr=\[::1\]:7373\n$/],
    ['web-1', 'dial tcp: address web-1: missing port in address', /: -rpc-addr=web-1:7373\n$/],
    ['', 'dial tcp: missing address', /: -rpc-addr=127\.0\.0\.1:7373\n$/],
  ])('-rpc-addr=%s', async (address, reason, remedy) => {
    const { stdout, stderr } = await run(['members', `-rpc-addr=${address}`], { size });

    expect(stdout).toBe(`Error connecting to Serf agent: ${reason}\n`);
    expect(stderr).toMatch(remedy);
  });

  test.each([
    [
      'closes it',
      (socket: Socket) => socket.destroy(),
      'client closed',
      /^\S+ is not the RPC address /,
    ],
    ['is silent', () => {}, 'the agent is not responding (no reply for 0.1 s)', /^$/],
  ])('the remote end %s', async (_, serve, reason, remedy) => {
    const server = createServer((socket) => serve(socket.on('error', () => {})));
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const { port } = server.address() as AddressInfo;
    const flags = [`-rpc-addr=127.0.0.1:${port}`, '-rpc-timeout=100ms'];

    const { stdout, stderr } = await run(['members', ...flags], { size });
    server.close();

    expect(stdout).toBe(`Error connecting to Serf agent: ${reason}\n`);
    expect(stderr).toMatch(remedy);
  });

  test('a missing token', async () => {
    const { connect } = fakeAgent({ refuse: { membersFiltered: 'Authentication required' } });

    expect((await run(['members'], { connect, size })).stderr).toMatch(
      /^Provide a token .*-rpc-auth/,
    );
  });
});

const size = { columns: 80, rows: 24 };

test('the token can be read from a file, such as a container secret', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-token-'));
  const file = join(dir, 'token');
  writeFileSync(file, 'from a file\n');
  const agent = fakeAgent();

  await run(['members'], { connect: agent.connect, env: { TSERF_RPC_AUTH_FILE: file } });
  rmSync(dir, { recursive: true });
  const missing = await run(['members'], {
    connect: agent.connect,
    env: { TSERF_RPC_AUTH_FILE: file },
  });

  expect(agent.targets).toMatchObject([{ authKey: 'from a file' }]);
  expect(missing.code).toBe(1);
  expect(missing.stdout).toMatch(/^Error: \$TSERF_RPC_AUTH_FILE: ENOENT.*token/);
});

test('a token file that never ends is refused', async () => {
  const env = { TSERF_RPC_AUTH_FILE: '/dev/zero' };

  const { code, stdout } = await run(['members'], { connect: fakeAgent().connect, env });

  expect(code).toBe(1);
  expect(stdout).toBe('Error: $TSERF_RPC_AUTH_FILE: /dev/zero is larger than 64 KiB\n');
});
