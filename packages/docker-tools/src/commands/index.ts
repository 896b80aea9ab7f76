import type { Command } from '@tserf/command';
import { commandTable, defineCommandGroup } from '@tserf/command';

/** Commands of the program `docker` that people use most, for completion. All others are passed on, too. */
const passedOn = [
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
  doctor: ['Checks the Docker Engine, and what this machine needs', () => import('./doctor.js')],
  firewall: ['Checks how well containers are isolated', () => import('./firewall.js')],
  image: ['Builds an image of tserf and its plugins', () => import('./image.js')],
  init: ['Creates a cluster and writes setup.db and setup.log about it', () => import('./init.js')],
  listen: [
    'Shows the packets of a container, with the gossip in them',
    () => import('./listen.js'),
  ],
  map: [
    'Shows which network interface of this machine leads to which container',
    () => import('./map.js'),
  ],
  network: ['Shows which networks let their containers gossip', () => import('./network.js')],
  ping: ['Checks whether one container reaches another', () => import('./ping.js')],
});

const own = defineCommandGroup({
  name: 'docker',
  description: [
    'Runs clusters of tserf or Serf in Docker containers, on this machine or another, and looks at their network.',
    'All other commands are passed on to the docker CLI: "tserf docker run ..." is the same as "docker run ...". Of "image" and "network", only "image build -tserf" and "network ls" belong to tserf.',
  ],
  usageCode: 2,
  commands: ownCommands,
});

const elsewhere: Command = {
  flags: {},
  help: async (args = []) => `This command is part of the docker CLI: docker ${args[0]} --help`,
  async run(args, { io }) {
    const { passOnToDocker } = await import('./common/pass-on.js');
    return passOnToDocker(args, io);
  },
};

export const command: Command = {
  ...own,
  commands: [
    ...ownCommands,
    ...passedOn.map((name) => ({
      name,
      summary: `Passed on to "docker ${name}"`,
      load: async () => elsewhere,
    })),
  ],
  help: (args = []) => (passesOn(args) ? elsewhere : own).help(args),
  run: (args, environment) => (passesOn(args) ? elsewhere : own).run(args, environment),
};

/** Whether the program `docker` runs this command line, because it is none of tserf's own commands. */
function passesOn([name = '', ...args]: readonly string[]): boolean {
  if (asksForHelp([name, ...args])) return false;
  // Docker has these groups, too.
  const isGroup = name === 'image' || name === 'network';
  if (isGroup && asksForHelp(args)) return false;
  if (name === 'network') return args[0] !== 'ls';
  if (name === 'image') return args[0] !== 'build' || !args.some((word) => ownBuild.test(word));
  return !ownCommands.some((entry) => entry.name === name);
}

/** Whether there is no command, but at most options. */
function asksForHelp(args: readonly string[]): boolean {
  const isEmpty = args.every((word) => word === '');
  return (
    isEmpty || (args.every((word) => word.startsWith('-')) && args.some((word) => help.test(word)))
  );
}

const help = /^--?h(elp)?$/;
/** Options that `docker image build` does not have, and those that ask for help. */
const ownBuild = /^--?(tserf$|plugins(=|$)|base(=|$)|h(elp)?$)/;
