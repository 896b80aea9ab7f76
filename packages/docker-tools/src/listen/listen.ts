import { setMaxListeners } from 'node:events';
import { Keyring } from '@tserf/core/pure';
import { hasSecrets, readSecrets } from '../cluster/secrets.js';
import type { Engine } from '../engine/engine.js';
import { toOperationError } from '../engine/engine-error.js';
import { requireLocal } from '../engine/locality.js';
import { findCluster, labels } from '../inventory/find.js';
import type { Frame } from './capture-reader.js';
import { type GossipNote, readGossip } from './gossip.js';
import { GossipStreams } from './gossip-streams.js';
import { findListeningPoint, type ListeningPoint, type ListenTarget } from './listening-point.js';
import { type Packet, readPacket } from './packet.js';
import { captureFrames } from './tcpdump.js';

/** A captured packet. */
export interface CapturedPacket extends Packet {
  readonly time: Date;
  /**
   * The messages in a UDP packet of the gossip port, or the one that a TCP packet completes. Empty
   * for other packets.
   */
  readonly gossip: readonly GossipNote[];
  /** The packet as a pcap record, without the header of a pcap file. */
  readonly record: Uint8Array;
}

export interface ListenOptions {
  /** A tcpdump filter expression, such as `udp port 7946`. Defaults to all packets. */
  readonly filter?: string;
  /** Keys for decrypting gossip, in addition to the one that the cluster was created with. */
  readonly keys?: readonly Uint8Array[];
  /** Stops the capture. */
  readonly signal?: AbortSignal;
}

export interface Capture extends ListeningPoint {
  /** Yields packets until the containers stop. Either consume it fully or abort the signal. */
  readonly packets: AsyncIterable<CapturedPacket>;
}

const gossipPort = 7946;

/**
 * Captures the packets of containers or a whole network. Resolves once the capture is running.
 * Requires root, tcpdump and a local engine. Both this function and the packet iterator reject with
 * `OperationError`.
 */
export async function listen(
  docker: Engine,
  target: ListenTarget,
  { filter = '', keys = [], signal }: ListenOptions = {},
): Promise<Capture> {
  const end = new AbortController();
  try {
    await requireLocal(docker, 'capture packets');
    const point = await findListeningPoint(docker, target);
    const known = [...keys, ...(await clusterKeys(docker, point.network))];
    const filters = [filter, point.filter].filter((each) => each !== '');
    const frames = await captureFrames(
      point.interfaceName,
      filters.map((each) => `(${each})`).join(' and '),
      signal === undefined ? end.signal : AbortSignal.any([signal, end.signal]),
    );
    void abortWhenStopped(docker, target.containers ?? [], end);
    return { ...point, packets: readPackets(frames, new Keyring(known, known[0]), end) };
  } catch (error) {
    end.abort();
    throw toOperationError(error);
  }
}

async function* readPackets(
  frames: AsyncIterable<Frame>,
  keyring: Keyring,
  end: AbortController,
): AsyncGenerator<CapturedPacket> {
  const streams = new GossipStreams(keyring);
  const gossipIn = (packet: Packet) => {
    const { protocol, from, to, payload } = packet;
    if (![from, to].some((end) => end.endsWith(`:${gossipPort}`))) return [];
    if (protocol === 'tcp') return streams.read(packet, gossipPort);
    return protocol === 'udp' ? readGossip(payload, keyring) : [];
  };
  try {
    for await (const { time, bytes, record } of frames) {
      const packet = readPacket(bytes);
      yield { ...packet, time, record, gossip: gossipIn(packet) };
    }
  } catch (error) {
    throw toOperationError(error);
  } finally {
    end.abort();
  }
}

/** Returns the encryption key of the tserf cluster in this network, if it has one. */
async function clusterKeys(docker: Engine, network: string): Promise<readonly Uint8Array[]> {
  const filters = { network: [network], label: [labels.cluster] };
  const [container] = await docker.listContainers({ filters });
  if (container === undefined) return [];
  const cluster = await findCluster(docker, container.Labels[labels.cluster] ?? '');
  if (cluster?.settings === undefined || !hasSecrets(cluster.settings)) return [];
  const { encryptionKey } = (await readSecrets(docker.getContainer(container.Id))) ?? {};
  return encryptionKey === undefined ? [] : [encryptionKey];
}

/** Aborts `end` once all the containers have stopped. */
async function abortWhenStopped(
  docker: Engine,
  containers: readonly string[],
  end: AbortController,
) {
  if (containers.length === 0) return;
  setMaxListeners(0, end.signal);
  const waits = containers.map((each) =>
    docker.getContainer(each).wait({ abortSignal: end.signal }),
  );
  // A failed wait also means that the container is gone.
  await Promise.allSettled(waits);
  end.abort();
}
