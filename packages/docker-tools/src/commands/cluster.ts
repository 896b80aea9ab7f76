import {
  commandTable,
  defineCommandGroup,
  duration,
  integer,
  isConfirmed,
  yesFlag,
} from '@tserf/command';
import { progressFlag, stepPrinter } from '@tserf/command/operations';
import { clusterHeal, clusterScale } from '../cluster/change.js';
import { clusterDown } from '../cluster/down.js';
import { previewDown, previewHeal, previewScale } from '../cluster/preview.js';
import { findCluster, listClusters, requireCluster } from '../inventory/find.js';
import { clusterJson, clusterTable, nodeTable } from './common/cluster-text.js';
import {
  creationFlags,
  creationOptions,
  dryRunFlag,
  noteTrustedNetwork,
  noteUnchanged,
  planResult,
  updateSetupFile,
} from './common/creation.js';
import { defineEngineCommand } from './common/engine.js';
import { announceEngine } from './common/engine-notice.js';

const ls = defineEngineCommand({
  usage: 'docker cluster ls [options]',
  description: 'Lists the clusters that tserf created on a Docker Engine.',
  isReadOnly: true,
  async run(_, { engine }) {
    const clusters = await listClusters(engine);
    const text =
      clusters.length === 0 ? `There are no clusters on ${engine.name}.` : clusterTable(clusters);
    return { text, json: clusters.map(clusterJson) };
  },
});

const scale = defineEngineCommand({
  usage: 'docker cluster scale -n=N [options] name',
  description: [
    'Adds containers with the same settings, or gracefully removes the highest-numbered ones. Waits until every agent sees all members alive.',
    "Updates the cluster's setup.db in the current directory, if there is one.",
  ],
  flags: { n: integer('N', 'The new number of nodes.'), ...creationFlags },
  examples: [['tserf docker cluster scale lab -n=5', 'Scale a cluster to five nodes.']],
  check: ({ flags }) => (flags.n === undefined ? 'missing option: -n' : undefined),
  async run(context, session) {
    const { args, flags, io } = context;
    const [name = ''] = args;
    const { n = 0 } = flags;
    const { engine } = session;
    if (flags['dry-run']) return planResult(await previewScale(engine, name, n));
    const { nodes } = await requireCluster(engine, name);
    if (nodes.some(({ index }) => index > n)) announceEngine(io, engine.name, flags.progress);
    const options = creationOptions(context, session);
    const cluster = await clusterScale(engine, name, n, options);
    noteUnchanged(io, name, options);
    noteTrustedNetwork(io, cluster, options);
    await updateSetupFile(session, name, io);
    return { text: nodeTable(cluster.nodes), json: clusterJson(cluster) };
  },
});

const heal = defineEngineCommand({
  usage: 'docker cluster heal [options] name',
  description: [
    'Starts stopped containers, recreates removed ones, and undoes the faults from "tserf docker cluster chaos". Waits until every agent sees all members alive.',
    "Updates the cluster's setup.db in the current directory, if there is one, since restarted containers get new interfaces.",
  ],
  flags: creationFlags,
  async run(context, session) {
    const { args, flags, io } = context;
    const [name = ''] = args;
    const { engine } = session;
    if (flags['dry-run']) return planResult(await previewHeal(engine, name));
    const options = creationOptions(context, session);
    const cluster = await clusterHeal(engine, name, options);
    noteTrustedNetwork(io, cluster, options);
    await updateSetupFile(session, name, io);
    return { text: nodeTable(cluster.nodes), json: clusterJson(cluster) };
  },
});

const down = defineEngineCommand({
  usage: 'docker cluster down [options] name',
  description:
    "Stops all agents gracefully and removes the cluster's containers, volumes and network.",
  flags: {
    timeout: duration(
      'DURATION',
      'Kill agents that have not left after this time. Default: 10s.',
      10_000,
    ),
    ...progressFlag,
    ...yesFlag,
    ...dryRunFlag,
  },
  examples: [['tserf docker cluster down lab -yes', 'Remove a cluster in a script.']],
  async run({ args: [name = ''], flags, io }, { engine, signal }) {
    const found = await findCluster(engine, name);
    if (found === undefined)
      return { text: `There is no cluster "${name}" on ${engine.name}.`, json: { removed: 0 } };
    if (flags['dry-run']) return planResult(await previewDown(engine, name));
    const question = `Remove the cluster "${name}" (containers: ${found.nodes.length}) from ${engine.name}?`;
    if (!(await isConfirmed(io, question, flags.yes))) return 1;
    if (flags.yes) announceEngine(io, engine.name, flags.progress);
    const options = { signal, timeoutMs: flags.timeout, onStep: stepPrinter(io, flags.progress) };
    const removed = await clusterDown(engine, name, options);
    return { text: `Removed "${name}" (containers: ${removed}).`, json: { removed } };
  },
});

export const command = defineCommandGroup({
  name: 'docker cluster',
  description:
    'Creates, shows and removes clusters. Each cluster has a dedicated network. Clusters are identified by container labels, so these commands need no state file and never touch other containers.',
  commands: commandTable({
    chaos: ['Injects faults and shows when they are detected', () => import('./cluster-chaos.js')],
    down: ['Stops all agents and removes the cluster', async () => down],
    heal: ['Starts stopped containers and recreates missing ones', async () => heal],
    ls: ['Lists the clusters on an engine', async () => ls],
    scale: ['Changes the number of nodes', async () => scale],
    status: [
      'Shows the containers of a cluster, and which agents see each other',
      () => import('./cluster-status.js'),
    ],
    up: ['Creates a cluster, or adds its missing nodes', () => import('./cluster-up.js')],
  }),
});
