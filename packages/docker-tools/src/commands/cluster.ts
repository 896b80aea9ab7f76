import {
  commandTable,
  defineCommandGroup,
  duration,
  integer,
  isConfirmed,
  yesFlag,
} from '@tserf/command';
import { progressFlag, stepPrinter } from '@tserf/command/operations';
import { clusterJson, clusterTable, nodeTable } from './common/cluster-text.js';
import { defineEngineCommand } from './common/engine.js';
import {
  dryRunFlag,
  makingFlags,
  makingOptions,
  noteUnchanged,
  planResult,
  refreshSetup,
} from './common/making.js';

const ls = defineEngineCommand({
  usage: 'docker cluster ls [options]',
  description: 'Lists the clusters on a Docker Engine that tserf has created.',
  changesNothing: true,
  async run(_, { tools, engine }) {
    const clusters = await tools.listClusters(engine);
    const text = clusters.length === 0 ? 'There are no clusters.' : clusterTable(clusters);
    return { text, json: clusters.map(clusterJson) };
  },
});

const scale = defineEngineCommand({
  usage: 'docker cluster scale -n=N [options] name',
  description: [
    'Creates more containers like the first ones, or lets the last ones leave and removes them. Returns when every agent sees all members alive.',
    'If there is a setup.db about the cluster in the current directory, it is updated.',
  ],
  flags: { n: integer('N', 'The new number of nodes.'), ...makingFlags },
  examples: [['tserf docker cluster scale lab -n=5', 'Let a cluster have five nodes.']],
  check: ({ flags }) => (flags.n === undefined ? 'missing option: -n' : undefined),
  async run(context, session) {
    const { args, flags, io } = context;
    const [name = ''] = args;
    const { n = 0 } = flags;
    const { tools, engine } = session;
    if (flags['dry-run']) return planResult(await tools.previewScale(engine, name, n));
    const options = makingOptions(context, session);
    const cluster = await tools.clusterScale(engine, name, n, options);
    noteUnchanged(io, name, options);
    await refreshSetup(session, name, io);
    return { text: nodeTable(cluster.nodes), json: clusterJson(cluster) };
  },
});

const heal = defineEngineCommand({
  usage: 'docker cluster heal [options] name',
  description: [
    'Starts the containers that have stopped, creates those again that have been removed, and undoes what "tserf docker cluster chaos" has done. Returns when every agent sees all members alive.',
    'If there is a setup.db about the cluster in the current directory, it is updated: restarted containers have other interfaces.',
  ],
  flags: makingFlags,
  async run(context, session) {
    const { args, flags, io } = context;
    const [name = ''] = args;
    const { tools, engine } = session;
    if (flags['dry-run']) return planResult(await tools.previewHeal(engine, name));
    const cluster = await tools.clusterHeal(engine, name, makingOptions(context, session));
    await refreshSetup(session, name, io);
    return { text: nodeTable(cluster.nodes), json: clusterJson(cluster) };
  },
});

const down = defineEngineCommand({
  usage: 'docker cluster down [options] name',
  description:
    'Lets all agents leave, and removes the containers of the cluster, their volumes and its network.',
  flags: {
    timeout: duration(
      'DURATION',
      'After this time, agents that have not left are killed. Default: 10s.',
      10_000,
    ),
    ...progressFlag,
    ...yesFlag,
    ...dryRunFlag,
  },
  examples: [['tserf docker cluster down lab -yes', 'Remove a cluster in a script.']],
  async run({ args: [name = ''], flags, io }, { tools, engine, signal }) {
    const found = await tools.findCluster(engine, name);
    if (found === undefined)
      return { text: `There is no cluster "${name}".`, json: { removed: 0 } };
    if (flags['dry-run']) return planResult(await tools.previewDown(engine, name));
    const question = `Remove the cluster "${name}" (containers: ${found.nodes.length})?`;
    if (!(await isConfirmed(io, question, flags.yes))) return 1;
    const options = { signal, timeoutMs: flags.timeout, onStep: stepPrinter(io, flags.progress) };
    const removed = await tools.clusterDown(engine, name, options);
    return { text: `Removed "${name}" (containers: ${removed}).`, json: { removed } };
  },
});

export const command = defineCommandGroup({
  name: 'docker cluster',
  description:
    'Creates, shows and removes clusters. Each has a network of its own. Clusters are found by labels of their containers, so these commands need no file and touch nothing else.',
  commands: commandTable({
    chaos: [
      'Lets nodes fail, and shows when the others notice',
      () => import('./cluster-chaos.js'),
    ],
    down: ['Lets all agents leave and removes the cluster', async () => down],
    heal: ['Starts stopped containers, and creates missing ones again', async () => heal],
    ls: ['Lists the clusters on an engine', async () => ls],
    scale: ['Changes the number of nodes', async () => scale],
    status: [
      'Shows the containers of a cluster, and which agents see each other',
      () => import('./cluster-status.js'),
    ],
    up: ['Creates a cluster, or completes one', () => import('./cluster-up.js')],
  }),
});
