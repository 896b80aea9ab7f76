import type Docker from 'dockerode';
import { statusOf } from '../engine/engine-error.js';
import { labels } from '../inventory/find.js';
import {
  type ClusterSettings,
  mostSeeds,
  networkName,
  nodeName,
  type Publishable,
  sharedName,
} from '../inventory/settings.js';
import { hasSecrets, secretsDir, secretsOption, tokenVariable } from './secrets.js';

const rpcPort = 7373;

const ports: Readonly<Record<Publishable, readonly string[]>> = {
  gossip: ['7946/tcp', '7946/udp'],
  rpc: [`${rpcPort}/tcp`],
};

/** Init processes that images have themselves. Most of them must be the first process. */
const ownInit = /(^|\/)(tini|dumb-init|init)$/;

/**
 * Whether the containers of an image need Docker's init process, which reaps what the scripts of event handlers leave behind.
 * `undefined` if the engine does not have the image. Rejects with the engine's error.
 */
export async function needsInit(docker: Docker, image: string): Promise<boolean | undefined> {
  try {
    const { Entrypoint } = (await docker.getImage(image).inspect()).Config;
    // Without one, the image has no agent. The engine says so, but an init process would hide it.
    const [program] = [Entrypoint ?? []].flat();
    return program !== undefined && !ownInit.test(program);
  } catch (error) {
    if (statusOf(error) === 404) return undefined;
    throw error;
  }
}

/** What the engine needs to know to make one node of a cluster with `nodes` nodes. */
export function containerOptions(
  cluster: string,
  index: number,
  nodes: number,
  settings: ClusterSettings,
  hasInit?: boolean,
): Docker.ContainerCreateOptions {
  const { image, agentArgs = [], seeds = mostSeeds, publish = [] } = settings;
  const name = nodeName(cluster, settings, index);
  // The search for a name that does not exist may take long.
  const join = Array.from({ length: Math.min(seeds, nodes) }, (_, at) =>
    nodeName(cluster, settings, at + 1),
  )
    .filter((seed) => seed !== name)
    .map((seed) => `-retry-join=${seed}`);
  const isSecret = hasSecrets(settings);
  const hasRpc = publish.includes('rpc');
  const published = publish.flatMap((each) => ports[each]);
  // Without a port, the engine chooses a free one.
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
      // By default, RPC listens inside the container only.
      ...(hasRpc ? [`-rpc-addr=0.0.0.0:${rpcPort}`] : []),
      ...agentArgs,
    ],
    Env: hasRpc ? [tokenVariable] : [],
    ExposedPorts: Object.fromEntries(published.map((port) => [port, {}])),
    Labels: {
      [labels.cluster]: cluster,
      [labels.index]: String(index),
      [labels.node]: name,
      [labels.settings]: JSON.stringify(settings),
    },
    // Agents leave the cluster on SIGINT. After SIGTERM, the others consider them failed.
    StopSignal: 'SIGINT',
    HostConfig: {
      Init: hasInit,
      NetworkMode: networkName(cluster, settings),
      PortBindings: Object.fromEntries(published.map((port) => [port, [binding]])),
      Mounts: isSecret ? [{ Type: 'volume', Source: sharedName(cluster), Target: secretsDir }] : [],
      CapDrop: ['ALL'],
      SecurityOpt: ['no-new-privileges'],
      ReadonlyRootfs: true,
      Tmpfs: { '/tmp': 'rw,noexec,nosuid,size=16m' },
      PidsLimit: settings.pidsLimit ?? 256,
      Memory: (settings.memoryMib ?? 256) * 1_024 * 1_024,
      LogConfig: { Type: 'json-file', Config: { 'max-size': '10m', 'max-file': '1' } },
    },
  };
}
