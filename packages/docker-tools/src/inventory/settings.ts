import { isIP } from 'node:net';
import { OperationError } from '@tserf/core/internal';

/** The ports that can be published on the Docker host. */
export type Publishable = 'gossip' | 'rpc';

/**
 * The settings of a cluster's containers. They are stored in a label, so that nodes can be added
 * later.
 */
export interface ClusterSettings {
  /** An image whose entrypoint runs `serf` or `tserf`. It is passed `agent` and its flags. */
  readonly image: string;
  /** Additional flags for each agent. Visible to anyone who can inspect the containers. */
  readonly agentArgs?: readonly string[] | undefined;
  /** The prefix of the node names. Defaults to the cluster name. */
  readonly nodePrefix?: string | undefined;
  /** The number of seed nodes that the others join through, from 1 to 3. Defaults to 3. */
  readonly seeds?: number | undefined;
  /** An existing network to use. By default, a dedicated network is created. */
  readonly network?: string | undefined;
  /**
   * The subnet of the dedicated network, such as `172.30.0.0/24`. By default, the engine chooses
   * one.
   */
  readonly subnet?: string | undefined;
  /** The memory limit per container. Defaults to 256 MiB. */
  readonly memoryMib?: number | undefined;
  /** The limit on processes and threads per container. Defaults to 256. */
  readonly pidsLimit?: number | undefined;
  /**
   * Whether gossip is encrypted. By default, an existing cluster stays as it is, and a new one is
   * encrypted if its agents have `handlers` or `operators`, and no key of their own.
   */
  readonly isEncrypted?: boolean | undefined;
  /** The ports to publish on the Docker host. Defaults to none. Published RPC requires a token. */
  readonly publish?: readonly Publishable[] | undefined;
  /**
   * The host address to publish the ports on. Defaults to 127.0.0.1, which other machines can't
   * reach.
   */
  readonly publishAddress?: string | undefined;
}

/**
 * Maximum number of seeds. With three, all nodes find each other even if some of them start late.
 */
export const maxSeeds = 3;

/** Returns a name such as `lab-003`, which serves as the member, container and host name. */
export function nodeName(
  cluster: string,
  { nodePrefix = cluster }: Pick<ClusterSettings, 'nodePrefix'>,
  index: number,
): string {
  return `${nodePrefix}-${String(index).padStart(3, '0')}`;
}

/** The name of a cluster's dedicated network and of its secrets volume. */
export const sharedName = (cluster: string) => `tserf-${cluster}`;

export function networkName(cluster: string, settings: ClusterSettings | undefined): string {
  return settings?.network ?? sharedName(cluster);
}

export const maxNodes = 250;
/** A host name has at most 63 characters, and the node number takes four. */
const namePattern = /^[a-zA-Z0-9][a-zA-Z0-9-]{0,58}$/;
const nameHint = 'use up to 59 letters, digits and dashes, starting with a letter or digit';

/** Throws `OperationError` if the name or the number of nodes is invalid. */
export function checkCluster(name: string, nodes: number): void {
  if (!namePattern.test(name)) {
    throw new OperationError('INVALID', `invalid cluster name: "${name}"`, {
      remedy: nameHint,
    });
  }
  if (!Number.isInteger(nodes) || nodes < 1 || nodes > maxNodes) {
    throw new OperationError('INVALID', `invalid number of nodes: ${nodes}`, {
      remedy: `a cluster has 1 to ${maxNodes} nodes`,
    });
  }
}

/** Throws `OperationError` for values that the engine would misinterpret or only reject midway. */
export function checkSettings(settings: ClusterSettings): void {
  const { nodePrefix, seeds = maxSeeds, publishAddress } = settings;
  if (nodePrefix !== undefined && !namePattern.test(nodePrefix)) {
    throw new OperationError('INVALID', `invalid node name prefix: "${nodePrefix}"`, {
      remedy: nameHint,
    });
  }
  if (!Number.isInteger(seeds) || seeds < 1 || seeds > maxSeeds) {
    throw new OperationError('INVALID', `invalid number of seeds: ${seeds}`, {
      remedy: `choose 1 to ${maxSeeds}`,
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

/** Describes the settings that differ, such as `image: a instead of b`. */
export function differences(desired: ClusterSettings, actual: ClusterSettings): string[] {
  const keys = Object.keys({ ...desired, ...actual }) as (keyof ClusterSettings)[];
  const show = (value: unknown) => (value === undefined ? 'the default' : JSON.stringify(value));
  return keys
    .filter((key) => JSON.stringify(desired[key]) !== JSON.stringify(actual[key]))
    .map((key) => `${key}: ${show(actual[key])} instead of ${show(desired[key])}`);
}
