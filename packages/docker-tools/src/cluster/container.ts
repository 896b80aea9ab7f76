import type Docker from 'dockerode';
import type { Engine } from '../engine/engine.js';
import { unlessNotFound } from '../engine/engine-error.js';
import { labels } from '../inventory/find.js';
import {
  type ClusterSettings,
  maxSeeds,
  networkName,
  nodeName,
  type Publishable,
  sharedName,
} from '../inventory/settings.js';
import { hasSecrets, secretsDir, secretsOption, tokenVariable } from './secrets.js';

const rpcPort = 7373;

/** Lets an agent with handlers run without a key. Unlike the flag, older versions ignore it. */
const trustedNetworkVariable = 'TSERF_TRUSTED_NETWORK=true';

const ports: Readonly<Record<Publishable, readonly string[]>> = {
  gossip: ['7946/tcp', '7946/udp'],
  rpc: [`${rpcPort}/tcp`],
};

/** Matches init processes that are built into an image. Most of them must run as PID 1. */
const ownInit = /(^|\/)(tini|dumb-init|init)$/;

/**
 * Whether containers of this image need Docker's init process to reap the orphans of event handler
 * scripts. Returns `undefined` if the engine doesn't have the image. Rejects with the engine's
 * error.
 */
export async function needsInit(docker: Engine, image: string): Promise<boolean | undefined> {
  const found = await unlessNotFound(docker.getImage(image).inspect());
  if (found === undefined) return undefined;
  // Don't add an init process to an image without an entrypoint. Such an image can't run an
  // agent, and the init process would mask the engine's error message.
  const [program] = [found.Config.Entrypoint ?? []].flat();
  return program !== undefined && !ownInit.test(program);
}

/** What a node's container depends on, besides the cluster's settings. */
export interface NodeContext {
  readonly hasInit?: boolean | undefined;
  /** See `Cluster.isNetworkTrusted`. */
  readonly isNetworkTrusted?: boolean | undefined;
}

/** Builds the container options for one node of a cluster with `nodes` nodes. */
export function containerOptions(
  cluster: string,
  index: number,
  nodes: number,
  settings: ClusterSettings,
  { hasInit, isNetworkTrusted = false }: NodeContext = {},
): Docker.ContainerCreateOptions {
  const { image, agentArgs = [], seeds = maxSeeds, publish = [] } = settings;
  const name = nodeName(cluster, settings, index);
  // Only list seeds that exist, because DNS lookups of unknown names can be slow.
  const join = Array.from({ length: Math.min(seeds, nodes) }, (_, at) =>
    nodeName(cluster, settings, at + 1),
  )
    .filter((seed) => seed !== name)
    .map((seed) => `-retry-join=${seed}`);
  const isSecret = hasSecrets(settings);
  const hasRpc = publish.includes('rpc');
  const published = publish.flatMap((each) => ports[each]);
  // An empty host port makes the engine pick a free one.
  const binding = { HostIp: settings.publishAddress ?? '127.0.0.1', HostPort: '' };
  return {
    name,
    Hostname: name,
    Image: image,
    Cmd: [
      'agent',
      `-node=${name}`,
      ...join,
      '-retry-interval=1s',
      ...(isSecret ? [secretsOption] : []),
      // By default, RPC only listens on the container's loopback interface.
      ...(hasRpc ? [`-rpc-addr=0.0.0.0:${rpcPort}`] : []),
      ...agentArgs,
    ],
    Env: [
      ...(hasRpc ? [tokenVariable] : []),
      ...(isNetworkTrusted ? [trustedNetworkVariable] : []),
    ],
    ExposedPorts: Object.fromEntries(published.map((port) => [port, {}])),
    Labels: {
      [labels.cluster]: cluster,
      [labels.index]: String(index),
      [labels.node]: name,
      [labels.settings]: JSON.stringify(settings),
      [labels.trustedNetwork]: String(isNetworkTrusted),
    },
    // Stop with SIGINT so that the agent leaves gracefully. After SIGTERM, the other members would
    // mark it as failed.
    StopSignal: 'SIGINT',
    HostConfig: {
      Init: hasInit,
      NetworkMode: networkName(cluster, settings),
      PortBindings: Object.fromEntries(published.map((port) => [port, [binding]])),
      Mounts: isSecret ? [{ Type: 'volume', Source: sharedName(cluster), Target: secretsDir }] : [],
      ...confinement(settings),
    },
  };
}

/** Returns the limits of every container that runs the cluster's image. */
export function confinement(settings: ClusterSettings): Docker.HostConfig {
  return {
    CapDrop: ['ALL'],
    SecurityOpt: ['no-new-privileges'],
    ReadonlyRootfs: true,
    Tmpfs: { '/tmp': 'rw,noexec,nosuid,size=16m' },
    PidsLimit: settings.pidsLimit ?? 256,
    Memory: (settings.memoryMib ?? 256) * 1_024 * 1_024,
    LogConfig: { Type: 'json-file', Config: { 'max-size': '10m', 'max-file': '1' } },
  };
}
