import { expect, test, vi } from 'vitest';
import { run } from '../support/terminal.js';

const runAgent = vi.hoisted(() => vi.fn(async (_call: { readonly flags: unknown }) => 7));
vi.mock('@tserf/agent/run', () => ({ runAgent }));

async function flagsOf(...args: string[]): Promise<unknown> {
  runAgent.mockClear();
  const { code } = await run(['agent', ...args]);
  expect(code).toBe(7);
  return runAgent.mock.calls[0]?.[0].flags;
}

test('every flag is passed to the agent verbatim, under its name', async () => {
  const flags = await flagsOf(
    '-node=web-1',
    '-bind',
    '127.0.0.1:1',
    '-advertise=10.0.0.1',
    '-iface=eth0',
    '-rpc-addr=127.0.0.1:2',
    '-rpc-auth=t',
    '-join=a',
    '--join',
    'b',
    '-retry-join=c',
    '-retry-interval=5',
    '-retry-max=16',
    '-replay',
    '-tag',
    'a=b',
    '-tag=c=',
    '-role=r',
    '-encrypt=k',
    '-keyring-file=f',
    '-profile=wan',
    '-log-level=debug',
    '-protocol=4',
    '-disable-compression=false',
    '-broadcast-timeout=9s',
    '-tags-file=t',
    '-snapshot=s',
    '-event-handler=user=x',
    '-event-handler',
    'y',
    '-rejoin',
    '-discover=d',
    '-syslog',
    '-mdns-iface=lo',
    '-mdns-disable-ipv4',
    '-mdns-disable-ipv6=false',
  );

  expect(flags).toEqual({
    node: 'web-1',
    bind: '127.0.0.1:1',
    advertise: '10.0.0.1',
    iface: 'eth0',
    'rpc-addr': '127.0.0.1:2',
    'rpc-auth': 't',
    join: ['a', 'b'],
    'retry-join': ['c'],
    'retry-interval': '5',
    'retry-max': 16,
    replay: true,
    tag: ['a=b', 'c='],
    role: 'r',
    encrypt: 'k',
    'keyring-file': 'f',
    profile: 'wan',
    'log-level': 'debug',
    protocol: 4,
    configPaths: [],
    'disable-compression': false,
    'broadcast-timeout': '9s',
    'tags-file': 't',
    'event-handler': ['user=x', 'y'],
    snapshot: 's',
    rejoin: true,
    discover: 'd',
    'mdns-iface': 'lo',
    'mdns-disable-ipv4': true,
    'mdns-disable-ipv6': false,
    syslog: true,
  });
});

test('an omitted flag is absent', async () => {
  const flags = await flagsOf('-node=a');

  expect(JSON.parse(JSON.stringify(flags))).toEqual({
    node: 'a',
    join: [],
    'retry-join': [],
    tag: [],
    configPaths: [],
    'event-handler': [],
  });
});

test('files and directories form one list, in command-line order', async () => {
  const flags = await flagsOf('-config-file=a', '-config-dir', 'b', '-node=x', '--config-file=c');

  expect(flags).toMatchObject({ configPaths: ['a', 'b', 'c'] });
});

test.each([
  ['web-1', 'unexpected argument "web-1". Did you mean "-node=web-1"?'],
  ['b.yaml', 'unexpected argument "b.yaml". Did you mean "-config-file=b.yaml"?'],
  ['-replay false', 'unexpected argument "false" (put values with spaces in quotes, '],
  // The argument may be part of the secret.
  ['-rpc-auth= s3cret -bind=x', 'unexpected argument (put values with spaces in quotes, '],
])('a stray argument is refused: %s', async (line, reason) => {
  runAgent.mockClear();

  const { code, stderr } = await run(['agent', ...line.split(' ')]);

  expect(code).toBe(1);
  expect(stderr.slice(0, reason.length)).toBe(reason);
  expect(runAgent).not.toHaveBeenCalled();
});
