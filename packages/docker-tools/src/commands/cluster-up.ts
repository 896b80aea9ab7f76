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
import type { CommandEnvironment } from '@tserf/command/experimental';
import { stepJson } from '@tserf/command/operations';
import { isLoopback, OperationError } from '@tserf/core/internal';
import type { PlannedStep } from '../cluster/preview.js';
import { previewUp } from '../cluster/preview.js';
import { clusterUp } from '../cluster/up.js';
import type { Engine } from '../engine/engine.js';
import { isRemote } from '../engine/locality.js';
import type { PullPolicy } from '../image/docker-cli.js';
import { ownImage, ownImageName } from '../image/own-image.js';
import { findCluster } from '../inventory/find.js';
import type { ClusterSettings, Publishable } from '../inventory/settings.js';
import { initCluster } from '../setup/init.js';
import { clusterJson, nodeTable } from './common/cluster-text.js';
import {
  creationFlags,
  creationOptions,
  noteNewKey,
  noteTrustedNetwork,
  noteUnchanged,
  planResult,
  readKeyFile,
} from './common/creation.js';
import { defineEngineCommand, requireCliDir } from './common/engine.js';
import { announceEngine } from './common/engine-notice.js';

const publishable: readonly Publishable[] = ['gossip', 'rpc'];

/** Container settings, which must not change between runs. */
const settingFlags = {
  'agent-arg': list(
    'OPTION',
    'A flag to pass to every agent, such as -agent-arg=-tag=role=web. It is visible in "docker inspect", so do not use it for secrets.',
  ),
  'node-prefix': text('NAME', 'Prefix of the node names. Default: the cluster name.'),
  seeds: integer(
    'N',
    'Number of seed nodes that the others join through, from 1 to 3. Default: 3.',
  ),
  encrypt: bool(
    'Encrypt gossip with a new key. A new cluster whose agents have handlers or operators gets one anyway.',
    false,
  ),
  'encrypt-key-file': text('FILE', 'Encrypt gossip with the key in this file.'),
  publish: list(
    'WHAT',
    'Publish the "gossip" or "rpc" port of every node on the Docker host. Publishing RPC requires a token in $TSERF_RPC_AUTH.',
  ),
  'publish-address': text(
    'ADDRESS',
    'The host address to publish the ports on. Default: 127.0.0.1.',
  ),
  network: text('NAME', 'Use this network instead of a new one.'),
  subnet: text('CIDR', 'Subnet of the new network. Default: chosen by the engine.'),
  memory: integer('MIB', 'Memory limit per container, in MiB. Default: 256.'),
  pids: integer('N', 'Maximum number of processes and threads per container. Default: 256.'),
} satisfies FlagTable;

export const command = defineEngineCommand({
  usage: 'docker cluster up [options] name [image]',
  description: [
    "Creates a cluster of containers in a dedicated network, and waits until every agent sees all members alive. The default image is tserf's own, but any image that runs tserf or serf works.",
    'Running it again creates missing containers and starts stopped ones. On failure, the command removes everything it created.',
  ],
  flags: {
    n: integer('N', 'Number of nodes.', 3),
    ...settingFlags,
    pull: choice('WHEN', 'When to pull the image.', ['missing', 'never', 'always']),
    recreate: bool('If the cluster exists, remove it first.', false),
    dir: text(
      'DIR',
      'Also write setup.db and setup.log to this directory, like "tserf docker init".',
    ),
    concurrency: integer('N', 'Number of containers to create concurrently.', 4),
    ...creationFlags,
  },
  examples: [
    ['tserf docker cluster up lab', 'Create a cluster of three tserf nodes.'],
    ['tserf docker cluster up lab my/serf -n=5 -dry-run', 'Preview a five-node cluster.'],
    ['docker exec lab-001 tserf members', 'Run a command in one of its nodes.'],
  ],
  check({ flags }) {
    if (!flags.publish.every((each) => (publishable as readonly string[]).includes(each)))
      return `Expected -publish with one of: ${publishable.join(', ')}.`;
    if (flags['agent-arg'].some((option) => /^--?(encrypt|rpc-auth)(=|$)/.test(option)))
      return 'Any user of the engine can read -agent-arg. For secrets, use -encrypt, -encrypt-key-file or -publish=rpc.';
    return flags.concurrency < 1 ? '-concurrency must be at least 1.' : undefined;
  },
  async run(context, session) {
    const { args, flags, io } = context;
    const [name = '', image] = args;
    const { pull } = flags;
    const { engine, signal } = session;
    const existing = flags.recreate ? undefined : (await findCluster(engine, name))?.settings;
    const given = image ?? (await earlierImage(context, name, existing));
    const settings: ClusterSettings = {
      image: given ?? (await ownImageName(requireCliDir(context))),
      ...settingsIn(flags),
    };
    const [encryptionKey] = await readKeyFile(flags['encrypt-key-file']);
    const rpcToken = settings.publish?.includes('rpc') ? tokenIn(io) : undefined;
    // The tserf image is built locally rather than pulled.
    const policy: PullPolicy = image === undefined ? 'missing' : pull;
    const imageOptions = { isRecreated: flags.recreate, pull: policy };
    if (flags['dry-run']) {
      const steps = await previewUp(engine, name, flags.n, settings, { ...imageOptions, signal });
      return planResult(given === undefined ? steps.map(asBuildStep) : steps);
    }
    const creation = creationOptions(context, session);
    if (given === undefined) await ownImage(engine, { ...creation, tserf: requireCliDir(context) });
    warnOfPorts(io, engine, settings);
    if (flags.recreate) announceEngine(io, engine.name, flags.progress);

    const options = {
      ...imageOptions,
      ...creation,
      encryptionKey,
      rpcToken,
      concurrency: flags.concurrency,
    };
    const { dir, n } = flags;
    const cluster =
      dir === undefined
        ? await clusterUp(engine, name, n, settings, options)
        : (await initCluster(engine, name, n, settings, { ...options, dir })).cluster;
    noteUnchanged(io, name, creation);
    noteNewKey(io, settings, cluster, creation);
    noteTrustedNetwork(io, cluster, creation);
    const json = { ...clusterJson(cluster), steps: creation.steps.map(stepJson) };
    return { text: nodeTable(cluster.nodes), json };
  },
});

/** Returns the default image of another tserf version, if that has created the cluster. */
async function earlierImage(
  context: CommandEnvironment,
  name: string,
  existing: ClusterSettings | undefined,
): Promise<string | undefined> {
  if (existing === undefined || !/^tserf:\d/.test(existing.image)) return undefined;
  const own = await ownImageName(requireCliDir(context));
  if (existing.image === own) return undefined;
  printLine(
    context.io.stderr,
    `${name} keeps the image ${existing.image}. Add -recreate to run ${own}.`,
  );
  return existing.image;
}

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

/**
 * Returns the RPC token from the environment, where commands such as `tserf members` also find it.
 */
function tokenIn({ env }: Io): string {
  const token = env['TSERF_RPC_AUTH'] || env['SERF_RPC_AUTH'];
  if (token) return token;
  throw new OperationError(
    'INVALID',
    'publishing RPC requires a token, because RPC clients can control the agents',
    {
      remedy: 'set $TSERF_RPC_AUTH to a long random string; other tserf commands also read it',
    },
  );
}

function warnOfPorts(
  { stderr }: Io,
  engine: Engine,
  { publish, publishAddress }: ClusterSettings,
): void {
  if (publish === undefined) return;
  if (publishAddress !== undefined && !isLoopback(publishAddress)) {
    printLine(
      stderr,
      'Warning: other machines can connect to the published ports. Firewall rules in the INPUT chain do not apply to them; use the DOCKER-USER chain.',
    );
  } else if (isRemote(engine)) {
    printLine(
      stderr,
      `Warning: the ports are published on the loopback address of ${engine.name}, not of this machine. Forward them with "ssh -L", or use -publish-address.`,
    );
  }
}

const asBuildStep = (step: PlannedStep) =>
  step.name === 'pull' ? { ...step, name: 'build' } : step;
