import { isIP } from 'node:net';
import { OperationError } from '@tserf/core/internal';

/** What others than the containers of a cluster may connect to. */
export type Publishable = 'gossip' | 'rpc';

/** How to make the containers of a cluster. They carry it in a label, so that more can be added later. */
export interface ClusterSettings {
  /** An image that runs `serf` or `tserf`: its entrypoint gets `agent` and the agent's options. */
  readonly image: string;
  /** More options for each agent. Everybody who can inspect the containers can read them. */
  readonly agentArgs?: readonly string[] | undefined;
  /** What the names of the nodes begin with. By default the name of the cluster. */
  readonly nodePrefix?: string | undefined;
  /** Through how many of the first nodes the others join, from 1 to 3. By default 3. */
  readonly seeds?: number | undefined;
  /** An existing network. By default, the cluster gets one of its own. */
  readonly network?: string | undefined;
  /** The subnet of the cluster's own network, such as `172.30.0.0/24`. By default the engine chooses one. */
  readonly subnet?: string | undefined;
  /** The most memory that a container may use, in MiB. By default 256. */
  readonly memoryMib?: number | undefined;
  /** The most processes and threads that a container may have. By default 256. */
  readonly pidsLimit?: number | undefined;
  /** Whether gossip is encrypted. */
  readonly isEncrypted?: boolean | undefined;
  /** What gets ports on the engine's machine. By default nothing. RPC then needs a token. */
  readonly publish?: readonly Publishable[] | undefined;
  /** The address of the engine's machine that has these ports. By default 127.0.0.1, which no other machine can reach. */
  readonly publishAddress?: string | undefined;
}

/** Through any of three seeds, all nodes find each other, whichever of them start late. */
export const mostSeeds = 3;

/** `lab` and 3 give `lab-003`: the name of the member, of its container, and its host name in the network. */
export function nodeName(
  cluster: string,
  { nodePrefix = cluster }: Pick<ClusterSettings, 'nodePrefix'>,
  index: number,
): string {
  return `${nodePrefix}-${String(index).padStart(3, '0')}`;
}

/** The name of the network that is created for a cluster, and of the volume with its secrets. */
export const sharedName = (cluster: string) => `tserf-${cluster}`;

export function networkName(cluster: string, settings: ClusterSettings | undefined): string {
  return settings?.network ?? sharedName(cluster);
}

export const mostNodes = 250;
/** A host name has 63 characters at most, and the number of the node needs four. */
const namePattern = /^[a-zA-Z0-9][a-zA-Z0-9-]{0,58}$/;
const nameHint = 'use up to 59 letters, digits and dashes, with a letter or digit first';

/** Throws `OperationError` unless a cluster can have this name and number of nodes. */
export function checkCluster(name: string, nodes: number): void {
  if (!namePattern.test(name)) {
    throw new OperationError('INVALID', `invalid name of a cluster: "${name}"`, {
      remedy: nameHint,
    });
  }
  if (!Number.isInteger(nodes) || nodes < 1 || nodes > mostNodes) {
    throw new OperationError('INVALID', `invalid number of nodes: ${nodes}`, {
      remedy: `a cluster has 1 to ${mostNodes} nodes`,
    });
  }
}

/** Throws `OperationError` for values that the engine would misunderstand, or refuse only after it has begun. */
export function checkSettings(settings: ClusterSettings): void {
  const { nodePrefix, seeds = mostSeeds, publishAddress } = settings;
  if (nodePrefix !== undefined && !namePattern.test(nodePrefix)) {
    throw new OperationError('INVALID', `invalid prefix of node names: "${nodePrefix}"`, {
      remedy: nameHint,
    });
  }
  if (!Number.isInteger(seeds) || seeds < 1 || seeds > mostSeeds) {
    throw new OperationError('INVALID', `invalid number of seeds: ${seeds}`, {
      remedy: `choose 1 to ${mostSeeds}`,
    });
  }
  if (publishAddress !== undefined && isIP(publishAddress) === 0) {
    throw new OperationError(
      'INVALID',
      `invalid address for published ports: "${publishAddress}"`,
      {
        remedy: 'example: 127.0.0.1',
      },
    );
  }
}

/** Which settings differ, as `image: a instead of b`. */
export function differences(wanted: ClusterSettings, actual: ClusterSettings): string[] {
  const keys = Object.keys({ ...wanted, ...actual }) as (keyof ClusterSettings)[];
  const show = (value: unknown) => (value === undefined ? 'the default' : JSON.stringify(value));
  return keys
    .filter((key) => JSON.stringify(wanted[key]) !== JSON.stringify(actual[key]))
    .map((key) => `${key}: ${show(actual[key])} instead of ${show(wanted[key])}`);
}
