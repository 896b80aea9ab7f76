import { type Case, exactly, rpcCommands } from '../output/cases.ts';
import type { Form } from '../output/normal-form.ts';
import { token } from './stage.ts';

type Args = readonly string[];

const live = (form: Form, ...lines: readonly Args[]): Case[] =>
  lines.map((args) => ({ args, form, isLive: true }));
const inForm = (form: Form, ...lines: readonly Args[]): Case[] =>
  lines.map((args) => ({ args, form }));

/** Commands for an agent that requires a token. */
export const guardedCases: readonly Case[] = [
  ...rpcCommands.flatMap(([name = '', ...rest]) =>
    exactly([name, ...rest], [name, '-rpc-auth=wrong', ...rest]),
  ),
  ...exactly(
    ['members', `-rpc-auth=${token}`],
    ['event', `-rpc-auth=${token}`, 'deploy'],
    ['tags', `-rpc-auth=${token}`, '-delete', 'x'],
    ['members', '-rpc-auth='],
    ['rtt', `-rpc-auth=${token}`, 'guarded-serf', 'guarded-serf'],
    ['rtt', `-rpc-auth=${token}`, 'guarded-tserf', 'guarded-tserf'],
  ),
  ...live('exact', ['query', `-rpc-auth=${token}`, '-timeout=200ms', 'load']),
  { args: ['members'], env: { SERF_RPC_AUTH: token } },
  { args: ['members'], env: { SERF_RPC_AUTH: 'wrong' } },
  { args: ['members', '-rpc-auth='], env: { SERF_RPC_AUTH: token } },
  { args: ['members'], env: { SERF_RPC_ADDR: 'RPC', SERF_RPC_AUTH: token }, noAddress: true },
];

/**
 * Regular expressions for member names, valid and invalid in Go. Other tests cover the matching;
 * these cases test how commands pass the patterns to the agent.
 */
const patterns: readonly string[] = [
  'beta',
  'b',
  'bet[ab]',
  'beta|gamma',
  'alpha-serf|amma',
  '(?i)BETA',
  '\\Qbeta\\E',
  '\\pL+',
  '*',
  'b**',
  '(?=b)',
  'beta\\Z',
  '(beta',
  'b[',
  '\\',
  'ü',
];

/** Read-only commands for a cluster member. */
export const plainCases: readonly Case[] = [
  ...inForm('lines', ['members'], ['members', '-detailed']),
  ...inForm(
    'lines',
    ['members', '--detailed=T'],
    ['members', '-detailed=0'],
    ['members', '-format', 'text'],
  ),
  ...patterns.map((pattern): Case => ({ args: ['members', '-name', pattern], form: 'lines' })),
  ...inForm(
    'lines',
    ['members', '-name='],
    ['members', '-status=alive'],
    ['members', '-status=ALIVE'],
    ['members', '-status=(?i)ALIVE'],
    ['members', '-status='],
    ['members', '-status=*'],
    ['members', '-status=failed|left'],
    ['members', '-status=failed', '-name=delta'],
    ['members', '-status=alive', '-name=delta'],
    ['members', '-status=['],
    ['members', '-tag', 'role=web'],
    ['members', '-tag', 'role=we'],
    ['members', '-tag', 'role='],
    ['members', '-tag', 'nosuch=.*'],
    ['members', '-tag', 'nosuch=.+'],
    ['members', '-tag', 'role=web', '-tag', 'dc=west'],
    ['members', '-tag', 'role=web', '-tag', 'role=db'],
    ['members', '-tag', 'role=(', '-name=beta'],
    ['members', '-tag', 'p=x.*', '-detailed'],
    ['members', '-tag=a=b=c'],
    ['members', '-role=web'],
    ['members', '-role=web', '-format=json', '-name=nobody'],
    ['members', '-role=we.', '-tag', 'role=db'],
  ),
  ...inForm(
    'json',
    ['members', '-format=json'],
    ['members', '-format=json', '-detailed'],
    ['members', '--format', 'json', '-status=alive'],
  ),
  // With a single member, the output must be identical, including layout, field order and escapes.
  ...exactly(
    ['members', '-format=json', '-name=beta'],
    ['members', '-format=json', '-name=gamma'],
    ['members', '-format=json', '-name=alpha-serf'],
    ['members', '-format=json', '-name=alpha-tserf'],
    ['members', '-format=json', '-name=delta'],
    ['members', '-format=json', '-name=nobody'],
    ['members', '-name=nobody'],
  ),
  ...inForm('numbers', ['info'], ['info', '-format=json'], ['info', '-format=text']),
  ...exactly(
    ['event', 'deploy'],
    ['event', 'deploy', 'v1'],
    ['event', 'deploy', ''],
    ['event', '', ''],
    ['event', "it's", '<&>'],
    ['event', '-coalesce=false', 'deploy'],
    ['event', '-coalesce', 'false', 'deploy'],
    ['event', '--coalesce=F', 'deploy', 'ü'],
    ['event', '--', '-name', '-payload'],
    ['event', '-', '-'],
    ['event', 'sized', 'x'.repeat(470)],
    ['event', 'sized', 'x'.repeat(500)],
    ['event', 'sized', 'x'.repeat(600)],
    ['event', 'sized', 'x'.repeat(9_300)],
    ['event', 'x'.repeat(513)],
  ),
  ...live(
    'lines',
    ['query', '-timeout=1s', 'load'],
    ['query', '-timeout=1s', 'lines'],
    ['query', '-timeout=1s', 'nothing', 'a payload'],
    ['query', '-timeout=1s', 'load', ''],
    ['query', '-timeout=1s', '-no-ack', 'load'],
    ['query', '-timeout=1s', '-no-ack=false', '--', 'load', '-x'],
    ['query', '-timeout=1s', '-node=beta', 'load'],
    ['query', '-timeout=1s', '-node=beta', '-node', 'gamma', 'load'],
    ['query', '-timeout=500ms', '-node=nobody', 'load'],
    ['query', '-timeout=500ms', '-node=delta', 'load'],
    ['query', '-timeout=1s', '-tag', 'role=w', 'load'],
    ['query', '-timeout=500ms', '-tag', 'role=^w$', 'load'],
    ['query', '-timeout=1s', '-tag', 'role=', 'load'],
    ['query', '-timeout=1s', '-tag', 'role=web', '-tag', 'dc=e.*t', 'load'],
    ['query', '-timeout=500ms', '-tag', 'role=(', 'load'],
    ['query', '-timeout=1s', '-tag', 'p=.', '-node=gamma', 'load'],
    ['query', '-timeout=1s', '-relay-factor=2', 'load'],
    ['query', '-timeout=1h', '-timeout=500ms', 'none'],
    ['query', 'load'],
  ),
  ...exactly(
    ['query', '-timeout=-1s', 'load'],
    ['query', '_serf_x'],
    ['query', '_serf_ping', 'x'],
    ['query', '-timeout=500ms', '-node=nobody', ''],
    ['query', 'sized', 'x'.repeat(1_100)],
    ['query', 'x'.repeat(1_025)],
  ),
  ...live(
    'json',
    ['query', '-timeout=1s', '-format=json', 'load'],
    ['query', '-timeout=1s', '-format=json', '-no-ack', 'lines'],
    ['query', '-timeout=500ms', '-format=json', '-node=nobody', 'load'],
  ),
  ...live('exact', ['query', '-timeout=1s', '-no-ack', '-format=json', '-node=beta', 'bytes']),
  ...live('exact', ['query', '-timeout=1s', '-no-ack', '-node=beta', 'bytes']),
  ...live('lines', ['query', '-timeout=1s', '_serf_ping']),
  ...live('lines', ['reachability']),
  ...live('numbers', ['reachability', '-verbose']),
  // Coordinates change with every probe. Tests in packages/cli cover the calculation.
  ...live(
    'numbers',
    ['rtt', 'beta'],
    ['rtt', 'beta', 'gamma'],
    ['rtt', 'gamma', 'beta'],
    ['rtt', 'beta', 'beta'],
    ['rtt', 'delta', 'beta'],
  ),
  ...exactly(
    ['rtt', 'nobody'],
    ['rtt', 'beta', 'nobody'],
    ['rtt', 'no"such', 'a\\b'],
    ['rtt', '', 'beta'],
    ['monitor', '-log-level=foo'],
    ['monitor', '-log-level='],
    ['force-leave', 'nobody'],
    ['force-leave', '-prune', 'nobody'],
    ['force-leave', ''],
    ['join', '127.0.0.1:1'],
    ['join', '127.0.0.1:1', '127.0.0.1:2'],
    ['join', '127.0.0.1:99999'],
    ['join', '/host:1'],
    ['join', ''],
    ['join', '[::1]:1'],
    ['keys', '-install=abc'],
    ['keys', '-use=!!!!'],
    ['keys', '-remove=YWJ'],
    ['keys', '-install=YWJj=YWJj'],
  ),
  ...live('lines', ['keys', '-list']),
];
