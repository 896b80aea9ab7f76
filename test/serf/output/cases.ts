import { networkInterfaces } from 'node:os';
import type { Form } from './normal-form.ts';

/** A command line to run with Serf and tserf. */
export interface Case {
  readonly args: readonly string[];
  readonly form?: Form;
  /** The value `RPC` stands for the agent's RPC address. */
  readonly env?: Readonly<Record<string, string>>;
  /** Omits `-rpc-addr`, which otherwise follows the command's name. */
  readonly noAddress?: boolean;
  /**
   * The output depends on timing, for example on responses close to a deadline, so the case is
   * retried.
   */
  readonly isLive?: boolean;
}

type Args = readonly string[];

/** Creates cases whose output must be identical. */
export const exactly = (...lines: readonly Args[]): Case[] => lines.map((args) => ({ args }));

/** Creates cases for invalid command lines, for which tserf has its own error messages. */
const explained = (...lines: readonly Args[]): Case[] =>
  lines.map((args) => ({ args, form: 'code' }));

/** A valid invocation of each command that connects to an agent. */
export const rpcCommands: readonly Args[] = [
  ['event', 'deploy'],
  ['force-leave', 'nobody'],
  ['info'],
  ['join', '127.0.0.1:1'],
  ['keys', '-list'],
  ['leave'],
  ['members'],
  ['monitor'],
  ['query', 'load'],
  ['reachability'],
  ['rtt', 'beta'],
  ['tags', '-set', 'a=b'],
];

/** Commands that need no agent: help, and invalid flags and arguments. */
export const bareCases: readonly Case[] = [
  ...exactly(
    [],
    ['-h'],
    ['-help'],
    ['--help'],
    ['help'],
    ['nosuch'],
    [''],
    ['--', 'members'],
    ['--', '-h'],
    ['-version'],
    ['-bogus'],
    ['-h', 'nosuch'],
    ['-h', '--', 'members'],
    ['-v'],
    ['--version'],
    ['version'],
    ['', 'version'],
    ['members', '-v'],
    ['event', '--', 'deploy', '-v'],
    ['agent', '-node', '--version'],
    ['-bogus', 'members'],
    ['-bogus=3', 'members', '-x'],
    ['-', 'members'],
    ['--rpc-addr=x', 'members'],
  ),
  ...rpcCommands.flatMap(([name = '', ...rest]) =>
    exactly([name, '-h'], [name, '-bogus', ...rest], [name, '-rpc-addr=127.0.0.1:1', ...rest]),
  ),
  ...exactly(
    ['agent', '-h'],
    ['keygen'],
    ['keygen', '-h'],
    ['-h', 'members'],
    ['members', '-bogus', '--help'],
    ['event', 'x', '-help'],
    ['members', '---x'],
    ['members', '-rpc-addr'],
    ['members', '-=x'],
    ['members', '--=x'],
    ['members', '-format'],
    ['members', '-detailed=maybe'],
    ['members', '-detailed='],
    ['event', '-coalesce=2', 'x'],
    ['force-leave', '-prune=x', 'n'],
    ['join', '-replay=yes', 'a'],
    ['keys', '-list=x'],
    ['query', '-no-ack=on', 'x'],
    ['reachability', '-verbose=on'],
    ['query', '-relay-factor=abc', 'x'],
    ['query', '-relay-factor=1.5', 'x'],
    ['query', '-relay-factor=0x', 'x'],
    ['query', '-relay-factor=', 'x'],
    ['query', '-relay-factor=99999999999999999999', 'x'],
    ['query', '-relay-factor=-1', 'x'],
    ['query', '-relay-factor=256', 'x'],
    ['query', '-timeout=5', 'x'],
    ['query', '-timeout=', 'x'],
    ['query', '-timeout=1x', 'x'],
    ['query', '-timeout=999999999h', 'x'],
    ['query'],
    ['query', 'a', 'b', 'c'],
    ['event'],
    ['event', 'a', 'b', 'c'],
    ['force-leave'],
    ['force-leave', 'a', 'b'],
    ['join'],
    ['join', '-replay'],
    ['keys'],
    ['keys', '-use='],
    ['keys', '-list=false'],
    ['tags'],
    ['members', '-rpc-addr='],
    ['members', '-rpc-addr=foo'],
    ['members', '-rpc-addr=127.0.0.1:99999'],
    ['members', '-rpc-addr=127.0.0.1:'],
    ['members', '-rpc-addr=[::1]:1'],
    ['members', '-rpc-addr=a:b:c'],
  ),
  ...explained(
    ['query', '-tag', 'role', 'x'],
    ['query', '-tag', '=web', 'x'],
    ['query', '-tag', 'role', '-relay-factor=256'],
    ['members', '-tag', 'role'],
    ['members', '-tag', '=web'],
    ['members', '-tag', ''],
    ['keys', '-install=a', '-use=b'],
    ['keys', '-list', '-remove=b'],
  ),
  { args: ['members'], env: { SERF_RPC_ADDR: '127.0.0.1:1' } },
  { args: ['members'], env: { SERF_RPC_ADDR: 'nonsense' } },
  { args: ['members', '-rpc-addr=127.0.0.1:1'], env: { SERF_RPC_ADDR: 'nonsense' } },
].map((one) => ({ ...one, noAddress: true }));

/** Agents that fail to start. `DIR` in an argument stands for a directory of invalid files. */
export const startCases: readonly Case[] = [
  ...exactly(
    ['agent', '-bogus'],
    ['agent', '-node'],
    ['agent', '-retry-max=x'],
    ['agent', '-replay=maybe'],
    ['agent', '-profile=bad'],
    ['agent', '-bind=127.0.0.1:99999'],
    ['agent', '-advertise=127.0.0.1:99999'],
    ['agent', '-iface=nosuch'],
    ['agent', '-encrypt=abc'],
    ['agent', '-bind=127.0.0.1:0', '-encrypt=YWJj'],
    ['agent', '-tag', 'bad'],
    ['agent', '-log-level=foo'],
    ['agent', '-bind=127.0.0.1:0', '-protocol=9'],
    ['agent', '-bind=127.0.0.1:0', '-protocol=1'],
    ['agent', '-retry-interval=5'],
    ['agent', '-broadcast-timeout=x'],
    ['agent', '-config-file=/nonexistent'],
    ['agent', '-config-dir=/nonexistent'],
    ['agent', '-bind=127.0.0.1:0', '-rpc-addr=bad'],
    ['agent', '-bind=127.0.0.1:0', '-tags-file=DIR/tags', '-tag', 'a=b'],
    [
      'agent',
      '-bind=127.0.0.1:0',
      '-keyring-file=DIR/keyring',
      '-encrypt=cw9HkMNnyrBEjJwYqmIt6w==',
    ],
    ['agent', '-bind=127.0.0.1:0', '-keyring-file=DIR/nonexistent'],
    ['agent', '-bind=127.0.0.1:0', '-snapshot=/nonexistent/snapshot', '-rpc-addr=127.0.0.1:0'],
    ['agent', '-config-file=DIR/unknown-key.json'],
    ['agent', '-config-file=DIR/cut-short.json'],
    ['agent', '-config-file=DIR/wrong-type.json'],
    ['agent', '-config-dir=DIR'],
    ['agent', '-config-file='],
    ['agent', '-config-file=DIR/list.json'],
    ['agent', '-config-file=DIR/empty.json'],
    ['agent', '-config-file=DIR/two-keyrings.json'],
    ['agent', '-config-file=DIR/two-tags.json'],
    ['agent', '-config-file=DIR/event-limit.json'],
    ['agent', '-event-handler=foo=x'],
    ['agent', '-event-handler=user,=x'],
    // The recordings are from Linux. On macOS, the interface is lo0.
    ...('lo' in networkInterfaces() ? [['agent', '-iface=lo', '-bind=127.0.0.2']] : []),
    ['agent', '-bind=::1'],
    ['agent', '-advertise=1.2.3.4.5'],
    ['agent', '-bind=127.0.0.1:0', '-keyring-file=DIR/no-keys'],
    ['agent', '-bind=127.0.0.1:0', '-keyring-file=DIR/tags'],
    ['agent', '-bind=127.0.0.1:0', '-tags-file=DIR/list.json'],
    ['agent', '-bind=127.0.0.1:0', '-tags-file=DIR/empty.json'],
    ['agent', '-bind=127.0.0.1:0', '-tags-file=DIR/none', '-role=a'],
    ['agent', '-bind=127.0.0.1:0', '-tag', `a=${'x'.repeat(600)}`],
  ),
].map((one) => ({ ...one, noAddress: true, form: 'hinted' }));
