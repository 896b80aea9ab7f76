import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { bool, choice, defineCommand, type Io, integer, text } from '@tserf/command';
import { expandHome } from '@tserf/core/internal';
import { startInProcess } from '../dev/cluster.js';
import { findPorts } from '../dev/ports.js';
import { DevSession } from '../dev/session.js';
import { findOperators, operatorsFile } from '../init/first-operators.js';

/** Each node is controlled by one of the keys 1 to 9. */
const MAX_NODES = 9;

export const command = defineCommand({
  usage: 'dev [options]',
  description: [
    'Runs a small cluster and shows its members and events live, both in this terminal and in the dashboard. The cluster consists of real agents that listen on 127.0.0.1, so you can connect to them from other terminals and from your application.',
    'Press 1 to 9 to crash or restart an agent. Ctrl-C stops all agents.',
  ],
  flags: {
    nodes: integer('N', `Number of agents, 1 to ${MAX_NODES}.`, 3),
    'gossip-port': integer(
      'PORT',
      'Gossip port of the first agent. The other agents use consecutive ports.',
      7946,
    ),
    'rpc-port': integer(
      'PORT',
      'RPC port of the first agent. If a port is in use, the whole range shifts up by ten.',
      7373,
    ),
    'http-port': integer('PORT', 'Port of the dashboard, which the first agent serves.', 7380),
    profile: choice(
      'PROFILE',
      'Timing profile: "lan", "wan" or "local". Crashes take longer to detect with "lan" than with "local".',
      ['local', 'lan', 'wan'],
    ),
    use: text(
      'PLUGIN',
      'A handler plugin to run on all agents. A local file is reloaded when it changes. The agents accept commands signed with your SSH keys.',
    ),
    with: text('JSON', 'Options for the plugin given with -use.'),
    plain: bool('Print plain lines instead of the full-screen view.', false),
  },
  examples: [
    ['tserf dev', 'Run three agents. The screen suggests commands to try.'],
    ['tserf dev -use=./greeter/index.js', 'Try a handler plugin while you write it.'],
    [`tserf dev -use=./greeter/index.js -with='{"greeting":"Hi"}'`, 'The same, with options.'],
    ['tserf dev -nodes=5 -profile=lan', 'Run five agents with the timing of a real network.'],
  ],
  check({ flags }) {
    const { nodes, 'gossip-port': gossip, 'rpc-port': rpc, 'http-port': http } = flags;
    if (flags.with && !flags.use) return '-with requires -use';
    if (flags.with && pluginOptions(flags.with) === undefined)
      return `-with must be a JSON object, such as '{"greeting": "Hi"}'`;
    if (nodes < 1 || nodes > MAX_NODES) return `-nodes must be from 1 to ${MAX_NODES}`;
    return [gossip, rpc, http].some((port) => port < 1 || port + nodes > 65_536)
      ? 'the ports of all agents must be between 1 and 65535'
      : undefined;
  },
  async run({ flags, io }) {
    const { nodes: count, profile, plain: isPlain } = flags;
    const use = flags.use && expandHome(flags.use);
    const gossipPort = await findPorts(flags['gossip-port'], count);
    const rpcPort = await findPorts(flags['rpc-port'], count);
    // Keep the HTTP port out of the gossip and RPC ranges, which are not bound yet. Each range
    // includes one extra port, which the screen suggests for an additional member.
    const isPlanned = (port: number) =>
      [gossipPort, rpcPort].some((first) => port >= first && port <= first + count);
    let httpPort = await findPorts(flags['http-port'], 1);
    while (isPlanned(httpPort)) httpPort = await findPorts(httpPort + 10, 1);
    const options = { count, gossipPort, rpcPort, httpPort, profile, isPlain };
    if (!use) return new DevSession(options, startInProcess(), io).run();
    const dir = await mkdtemp(join(tmpdir(), 'tserf-dev-'));
    try {
      const operators = await writeOperators(dir, io);
      const start = startInProcess({ use, options: pluginOptions(flags.with), operators });
      return await new DevSession(options, start, io).run();
    } finally {
      await rm(dir, { recursive: true, force: true });
    }
  },
});

/** Grants all roles to the user's SSH keys. Resolves to the file's path, if there are any keys. */
async function writeOperators(dir: string, io: Io): Promise<string | undefined> {
  const { operators } = await findOperators([], io);
  if (operators.size === 0) return undefined;
  const path = join(dir, 'operators');
  await writeFile(path, operatorsFile(operators));
  return path;
}

/** Parses `-with`. Returns `undefined` unless it is a JSON object. */
function pluginOptions(json = ''): object | undefined {
  try {
    const value: unknown = JSON.parse(json);
    return value instanceof Object && !Array.isArray(value) ? value : undefined;
  } catch {
    return undefined;
  }
}
