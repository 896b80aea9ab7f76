import { bool, choice, defineCommand, duration, integer, text } from '@tserf/command';
import { expandHome } from '@tserf/core/internal';
import { forkAgent } from '../dev/fork-agent.js';
import { findPorts, HOST } from '../dev/ports.js';
import type { HandlerSource } from '../dev/protocol.js';
import type { DevScenario } from '../dev/scenario.js';
import { DevSession } from '../dev/session.js';
import { withTempDir } from '../dev/temp-dir.js';

/** Each node is controlled by one of the keys 1 to 9. */
const MAX_NODES = 9;

export const devCommand = (scenario?: DevScenario) =>
  defineCommand({
    usage: 'dev [options]',
    description: [
      'Runs a small cluster and shows its members and events live, both in this terminal and in the dashboard. The cluster consists of real agents that listen on 127.0.0.1, so you can connect to them from other terminals and from your application.',
      'Each agent has its own temporary home directory, so a path such as ~/site differs between them. It is no sandbox: handlers really change any other path or service. The agents accept commands that are signed with your SSH keys, or with a throwaway key that the screen explains how to use.',
      'The agents restart when you change the configuration file, a plugin, or a file that it imports. Press r to restart them yourself, and 1 to 9 to crash or start one. Ctrl-C stops them and deletes their directories.',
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
      'config-file': text(
        'FILE',
        "An agent's configuration. All agents take its handlers, tags and size limits.",
      ),
      use: text('PLUGIN', 'A plugin to run on all agents, instead of a configuration file.'),
      with: text('JSON', 'Options for the plugin given with -use.'),
      every: duration(
        'DURATION',
        'Calls onSchedule of the plugin given with -use at this interval.',
      ),
      plain: bool('Print plain lines instead of the full-screen view.', false),
    },
    examples: [
      ['tserf dev', 'Run three agents. The screen suggests commands to try.'],
      ['tserf dev -config-file=agent.yaml', 'Try a configuration on three agents.'],
      ['tserf dev -use=./greeter.ts', 'Try a handler plugin while you write it.'],
      [`tserf dev -use=./greeter.ts -with='{"greeting":"Hi"}'`, 'The same, with options.'],
      ['tserf dev -nodes=5 -profile=lan', 'Run five agents with the timing of a real network.'],
    ],
    check({ flags, given }) {
      const { nodes, 'gossip-port': gossip, 'rpc-port': rpc, 'http-port': http } = flags;
      if (given.filter(({ name }) => name === 'use' || name === 'config-file').length > 1)
        return 'pass only one -use or -config-file (a configuration file can list several plugins)';
      if (flags.with && !flags.use) return '-with requires -use';
      if (flags.every && !flags.use) return '-every requires -use';
      if (flags.with && pluginOptions(flags.with) === undefined)
        return `-with must be a JSON object, such as '{"greeting": "Hi"}'`;
      if (nodes < 1 || nodes > MAX_NODES) return `-nodes must be from 1 to ${MAX_NODES}`;
      return [gossip, rpc, http].some((port) => port < 1 || port + nodes > 65_536)
        ? 'the ports of all agents must be between 1 and 65535'
        : undefined;
    },
    async run({ flags, io }) {
      const { nodes: count, profile, plain: isPlain } = flags;
      const source = sourceOf(flags['config-file'], flags.use, flags.with, flags.every);
      const gossipPort = await findPorts(flags['gossip-port'], count);
      const rpcPort = await findPorts(flags['rpc-port'], count);
      // Keep the HTTP port out of the gossip and RPC ranges, which are not bound yet.
      const isPlanned = (port: number) =>
        [gossipPort, rpcPort].some((first) => port >= first && port < first + count);
      let httpPort = await findPorts(flags['http-port'], 1);
      while (isPlanned(httpPort)) httpPort = await findPorts(httpPort + 10, 1);
      const options = { count, gossipPort, rpcPort, httpPort, profile, source, isPlain, scenario };
      return withTempDir(`${HOST}:${rpcPort}`, io, (dir) =>
        new DevSession({ ...options, dir }, forkAgent, io).run(),
      );
    },
  });

function sourceOf(path?: string, use?: string, json?: string, everyMs?: number): HandlerSource {
  if (path) return { type: 'file', path: expandHome(path) };
  if (use)
    return {
      type: 'plugin',
      use: expandHome(use),
      options: pluginOptions(json),
      ...(everyMs && { everyMs }),
    };
  return { type: 'default' };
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
