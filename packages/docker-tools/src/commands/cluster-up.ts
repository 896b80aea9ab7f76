import type { Io } from '@tserf/command';
import {
  bool,
  choice,
  type FlagTable,
  type FlagValues,
  integer,
  list,
  printLine,
  text,
} from '@tserf/command';
import { stepJson } from '@tserf/command/operations';
import { OperationError } from '@tserf/core/internal';
import type { ClusterSettings, PlannedStep, Publishable, PullPolicy } from '../index.js';
import { clusterJson, nodeTable } from './common/cluster-text.js';
import { defineEngineCommand, requireCliDir } from './common/engine.js';
import {
  makingFlags,
  makingOptions,
  noteUnchanged,
  planResult,
  readKeyFile,
} from './common/making.js';

const publishable: readonly Publishable[] = ['gossip', 'rpc'];

/** What the containers are like. It must be the same in a second run. */
const settingFlags = {
  'agent-arg': list(
    'OPTION',
    'An option for every agent, such as -agent-arg=-log-level=debug. Visible in "docker inspect", so not for secrets.',
  ),
  'node-prefix': text('NAME', 'What node names begin with. Default: the name of the cluster.'),
  seeds: integer('N', 'Through how many of the first nodes the others join: 1 to 3. Default: 3.'),
  encrypt: bool('Encrypt gossip, with a new key that only these containers have.', false),
  'encrypt-key-file': text('FILE', 'Encrypt gossip with the key in this file.'),
  publish: list(
    'WHAT',
    'Give every node a port on the machine of the engine: for "gossip", or for "rpc", which then needs the token in $TSERF_RPC_AUTH.',
  ),
  'publish-address': text('ADDRESS', 'The address that has these ports. Default: 127.0.0.1.'),
  network: text('NAME', 'Use this network instead of a new one.'),
  subnet: text('CIDR', 'Addresses of the new network. By default the engine chooses them.'),
  memory: integer('MIB', 'The most memory that a container may use, in MiB. Default: 256.'),
  pids: integer('N', 'The most processes and threads that a container may have. Default: 256.'),
} satisfies FlagTable;

export const command = defineEngineCommand({
  usage: 'docker cluster up [options] name [image]',
  description: [
    "Creates a cluster of containers in a network of its own, and returns when every agent sees all members alive. The default image is tserf's own; any other that runs tserf or serf works, too.",
    'A second run creates what is missing and starts what has stopped. If something fails, the command removes what it has created.',
  ],
  flags: {
    n: integer('N', 'Number of nodes.', 3),
    ...settingFlags,
    pull: choice('WHEN', 'When to download the image.', ['missing', 'never', 'always']),
    recreate: bool('If the cluster exists, remove it first.', false),
    dir: text('DIR', 'Also write setup.db and setup.log there, like "tserf docker init".'),
    concurrency: integer('N', 'How many containers are created at the same time.', 4),
    ...makingFlags,
  },
  examples: [
    ['tserf docker cluster up lab', 'Make a cluster of three tserf nodes.'],
    ['tserf docker cluster up lab my/serf -n=5 -dry-run', 'See what five nodes of an image take.'],
    ['docker exec lab-001 tserf members', 'Run a command in one of its nodes.'],
  ],
  check({ flags }) {
    if (!flags.publish.every((each) => (publishable as readonly string[]).includes(each)))
      return `Expected -publish with one of: ${publishable.join(', ')}.`;
    if (flags['agent-arg'].some((option) => /^--?(encrypt|rpc-auth)(=|$)/.test(option)))
      return 'All users of the engine can read -agent-arg. For secrets, use -encrypt, -encrypt-key-file or -publish=rpc.';
    return flags.concurrency < 1 ? '-concurrency is at least 1.' : undefined;
  },
  async run(context, session) {
    const { args, flags, io } = context;
    const [name = '', image] = args;
    const { pull } = flags;
    const { tools, engine } = session;
    const settings: ClusterSettings = {
      image: image ?? (await tools.ownImageName(requireCliDir(context))),
      ...settingsIn(flags),
    };
    const [encryptionKey] = await readKeyFile(session, flags['encrypt-key-file']);
    const rpcToken = settings.publish?.includes('rpc') ? tokenIn(io) : undefined;
    // Tserf's own image is built, not downloaded.
    const policy: PullPolicy = image === undefined ? 'missing' : pull;
    const what = { isRecreated: flags.recreate, pull: policy };
    if (flags['dry-run']) {
      const steps = await tools.previewUp(engine, name, flags.n, settings, what);
      return planResult(image === undefined ? steps.map(built) : steps);
    }
    const making = makingOptions(context, session);
    if (image === undefined)
      await tools.ownImage(engine, { ...making, tserf: requireCliDir(context) });
    warnOfOpenPorts(io, settings);

    const options = { ...what, ...making, encryptionKey, rpcToken, atOnce: flags.concurrency };
    const { dir, n } = flags;
    const cluster =
      dir === undefined
        ? await tools.clusterUp(engine, name, n, settings, options)
        : (await tools.initCluster(engine, name, n, settings, { ...options, dir })).cluster;
    noteUnchanged(io, name, making);
    const json = { ...clusterJson(cluster), steps: making.steps.map(stepJson) };
    return { text: nodeTable(cluster.nodes), json };
  },
});

function settingsIn(flags: FlagValues<typeof settingFlags>): Omit<ClusterSettings, 'image'> {
  const publish = publishable.filter((each) => flags.publish.includes(each));
  const isEncrypted = flags.encrypt || flags['encrypt-key-file'] !== undefined;
  return {
    agentArgs: flags['agent-arg'].length === 0 ? undefined : flags['agent-arg'],
    nodePrefix: flags['node-prefix'],
    seeds: flags.seeds,
    isEncrypted: isEncrypted || undefined,
    publish: publish.length === 0 ? undefined : publish,
    publishAddress: flags['publish-address'],
    network: flags.network,
    subnet: flags.subnet,
    memoryMib: flags.memory,
    pidsLimit: flags.pids,
  };
}

/** The token with which commands such as `tserf members` can then ask the agents. */
function tokenIn({ env }: Io): string {
  const token = env['TSERF_RPC_AUTH'] || env['SERF_RPC_AUTH'];
  if (token) return token;
  throw new OperationError(
    'INVALID',
    'published RPC needs a token, because its clients control the agents',
    {
      remedy: 'set $TSERF_RPC_AUTH to a long random text; the other commands of tserf read it, too',
    },
  );
}

function warnOfOpenPorts({ stderr }: Io, { publish, publishAddress }: ClusterSettings): void {
  const isLocal = publishAddress === undefined || /^(127\.|::1$)/.test(publishAddress);
  if (publish === undefined || isLocal) return;
  printLine(
    stderr,
    'Warning: other machines can connect to the published ports. Rules for INPUT in the firewall do not apply to them; use the chain DOCKER-USER.',
  );
}

const built = (step: PlannedStep) => (step.name === 'pull' ? { ...step, name: 'build' } : step);
