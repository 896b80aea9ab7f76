import { randomUUID } from 'node:crypto';
import { OperationError, throwIfAborted } from '@tserf/core/internal';
import type { Engine } from '../engine/engine.js';
import { inspectContainer, labels } from '../inventory/find.js';
import { findNetwork } from './networks.js';

export interface PingOptions {
  /** The number of packets to send, one per second. Defaults to 3. */
  readonly count?: number;
  readonly signal?: AbortSignal;
}

export interface PingResult {
  /** The address that was pinged. */
  readonly address: string;
  readonly sent: number;
  readonly received: number;
  /** The average round-trip time, or `undefined` if there were no replies. */
  readonly averageMs: number | undefined;
  /** The likely reason for getting no replies, if Docker's settings explain it. */
  readonly reason: string | undefined;
}

/**
 * Pings one container from another, using the `ping` executable in the source container's image.
 * Both are given by name or ID. Rejects with `OperationError`.
 */
export async function pingContainer(
  docker: Engine,
  from: string,
  to: string,
  options: PingOptions = {},
): Promise<PingResult> {
  try {
    const [source, target] = await Promise.all([inspect(docker, from), inspect(docker, to)]);
    const shared = Object.keys(target.networks).filter((name) => name in source.networks);
    const address = [...shared, ...Object.keys(target.networks)]
      .map((name) => target.networks[name]?.IPAddress)
      .find((each) => each);
    if (!address) {
      throw new OperationError('FAILED', `${to} has no address of its own`, {
        remedy: 'it has no network, or shares the network of the host or another container',
      });
    }
    const output = await runPing(docker, source, address, options);
    const counts = readCounts(output);
    if (counts === undefined) {
      const text = output.replaceAll('\r', '').trim();
      throw new OperationError('FAILED', `ping failed in ${from}: ${text}`);
    }
    const reason = counts.received > 0 ? undefined : await reasonFor(docker, shared);
    return { address, ...counts, reason };
  } catch (error) {
    throwIfAborted(options.signal);
    throw error;
  }
}

async function inspect(docker: Engine, name: string) {
  const { Id, Image, State, NetworkSettings } = await inspectContainer(docker, name);
  if (!State.Running) throw new OperationError('CONFLICT', `${name} is not running`);
  return { id: Id, image: Image, networks: NetworkSettings.Networks };
}

interface Source {
  readonly id: string;
  readonly image: string;
}

/**
 * Runs `ping` in a temporary container with the same image and network namespace, because agent
 * containers lack the capability to send pings. Returns its output.
 */
async function runPing(
  docker: Engine,
  { id, image }: Source,
  address: string,
  { count = 3, signal }: PingOptions,
): Promise<string> {
  const container = await docker.createContainer({
    Image: image,
    Entrypoint: ['ping'],
    Cmd: ['-c', String(count), '-W', '1', address],
    User: '0',
    // With a TTY, the engine doesn't multiplex the output.
    Tty: true,
    Labels: { [labels.run]: randomUUID() },
    // Share the source container's PID namespace. `ping` identifies its replies by PID, so two
    // instances in separate namespaces would count each other's replies.
    HostConfig: { NetworkMode: `container:${id}`, PidMode: `container:${id}` },
  });
  try {
    await container.start();
    await container.wait(signal && { abortSignal: signal });
    return `${await container.logs({ stdout: true, stderr: true })}`;
  } finally {
    await container.remove({ force: true, v: true });
  }
}

/** Parses the summary lines of `ping`, which differ slightly between implementations. */
export function readCounts(
  output: string,
): Pick<PingResult, 'sent' | 'received' | 'averageMs'> | undefined {
  const counts = /(\d+) packets transmitted, (\d+) (?:packets )?received/.exec(output);
  if (counts === null) return undefined;
  const [, average] = /min\/avg\/max\S* = [\d.]+\/([\d.]+)\//.exec(output) ?? [];
  return {
    sent: Number(counts[1]),
    received: Number(counts[2]),
    averageMs: average === undefined ? undefined : Number(average),
  };
}

async function reasonFor(docker: Engine, shared: readonly string[]): Promise<string | undefined> {
  if (shared.length === 0) return 'they are in different networks, which Docker isolates';
  const networks = await Promise.all(shared.map((name) => findNetwork(docker, name)));
  const closed = networks.find((network) => network?.allowsTraffic === false);
  return closed && `the network ${closed.name} allows no traffic between its containers (icc off)`;
}
