import type { Command } from '@tserf/command';
import { commandTable, defineCommandGroup, printLine } from '@tserf/command';
import { splitGlobalOptions } from './common/docker-arguments.js';

/**
 * The most common `docker` commands, listed for completion. Unlisted commands are forwarded as
 * well.
 */
const forwardedCommands = [
  'attach',
  'build',
  'compose',
  'cp',
  'events',
  'exec',
  'images',
  'info',
  'inspect',
  'kill',
  'login',
  'logs',
  'ps',
  'pull',
  'push',
  'rename',
  'restart',
  'rm',
  'rmi',
  'run',
  'search',
  'start',
  'stats',
  'stop',
  'tag',
  'top',
  'version',
  'volume',
];

const ownCommands = commandTable({
  cluster: ['Creates, shows and removes clusters', () => import('./cluster.js')],
  doctor: ['Checks the Docker Engine and local prerequisites', () => import('./doctor.js')],
  firewall: ['Checks how well containers are isolated', () => import('./firewall.js')],
  image: ['Builds an image of tserf and its plugins', () => import('./image.js')],
  init: ['Creates a cluster and writes setup.db and setup.log', () => import('./init.js')],
  listen: ['Captures packets and decodes the gossip in them', () => import('./listen.js')],
  map: ['Maps containers to host network interfaces', () => import('./map.js')],
  network: ['Shows which networks allow gossip', () => import('./network.js')],
  ping: ['Checks whether one container can reach another', () => import('./ping.js')],
});

const own = defineCommandGroup({
  name: 'docker',
  description: [
    'Runs clusters of tserf or Serf in Docker containers, and inspects their networks. It uses the same engine as the docker CLI.',
    'All other commands are forwarded to the docker CLI: "tserf docker run ..." is the same as "docker run ...". This includes "image" and "network", except for "image build -tserf" and "network ls".',
  ],
  usageCode: 2,
  commands: ownCommands,
});

const forwarded: Command = {
  flags: {},
  help: async (args = []) => `This command is part of the docker CLI: docker ${args[0]} --help`,
  async run(args, { io }) {
    const { command } = splitGlobalOptions(args);
    // Docker has a "network ls" of its own, which can take these options.
    if (command[0] !== 'network' && command.length > 0 && !shouldForward(command)) {
      printLine(io.stderr, `Error: "tserf docker ${command[0]}" takes no options before its name`);
      printLine(
        io.stderr,
        'What to do: to select an engine, set DOCKER_CONTEXT, or put -host last',
      );
      return 2;
    }
    const { forwardToDocker } = await import('./common/forward.js');
    return forwardToDocker(args, io);
  },
};

export const command: Command = {
  ...own,
  commands: [
    ...ownCommands,
    ...forwardedCommands.map((name) => ({
      name,
      summary: `Forwarded to "docker ${name}"`,
      load: async () => forwarded,
    })),
  ],
  help: (args = []) => (shouldForward(args) ? forwarded : own).help(args),
  run: (args, environment) => (shouldForward(args) ? forwarded : own).run(args, environment),
};

/** Whether to forward this command line to the `docker` CLI because it isn't a tserf command. */
function shouldForward([name = '', ...args]: readonly string[]): boolean {
  if (asksForHelp([name, ...args])) return false;
  // Both tserf and Docker have these command groups.
  const isGroup = name === 'image' || name === 'network';
  if (isGroup && asksForHelp(args)) return false;
  if (name === 'network') return args[0] !== 'ls';
  if (name === 'image') return args[0] !== 'build' || !args.some((word) => ownBuild.test(word));
  return !ownCommands.some((entry) => entry.name === name);
}

/** Whether the arguments are empty, or consist only of flags that include a help flag. */
function asksForHelp(args: readonly string[]): boolean {
  const isEmpty = args.every((word) => word === '');
  return (
    isEmpty || (args.every((word) => word.startsWith('-')) && args.some((word) => help.test(word)))
  );
}

const help = /^--?h(elp)?$/;
/** Matches help flags, and the flags that only tserf's `image build` command has. */
const ownBuild = /^--?(tserf$|plugins(=|$)|base(=|$)|h(elp)?$)/;
