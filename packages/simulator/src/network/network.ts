import type { RandomSource } from '../determinism/random-source.js';

/** A list of node names, or all nodes. */
export type Nodes = readonly string[] | 'all';

/** The behavior of the network. Times are in milliseconds, and rates range from 0 to 1. */
export interface NetworkModel {
  /** The minimum one-way latency. */
  readonly latencyMs: number;
  /**
   * The mean additional latency. It is exponentially distributed, so a few packets take much
   * longer.
   */
  readonly jitterMs: number;
  /** The packet loss rate. Streams retransmit lost segments. */
  readonly loss: number;
  readonly duplication: number;
  /**
   * The fraction of datagrams that are delayed by up to `reorderingDelayMs`, so that later ones
   * overtake them.
   */
  readonly reordering: number;
  readonly reorderingDelayMs: number;
}

/** A healthy LAN with no packet loss. */
export const healthyNetwork: NetworkModel = {
  latencyMs: 0.2,
  jitterMs: 0.3,
  loss: 0,
  duplication: 0,
  reordering: 0,
  reorderingDelayMs: 50,
};

/** Traffic totals for a run. Unless noted otherwise, they count datagrams. */
export interface NetworkCounters {
  sent: number;
  bytes: number;
  /** Bytes sent in push/pulls. */
  streamBytes: number;
  lost: number;
  duplicated: number;
  /** Blocked by a cut or a partition. */
  cut: number;
  /** Sent to an address without a running process. */
  undeliverable: number;
  /** Dropped because the socket buffer of a paused process was full. */
  overflowed: number;
  /** Encrypted with a key that the receiver does not have. */
  undecryptable: number;
}

/** A broken link between nodes. With `sendErrors`, the sender gets an error. */
export interface Cut {
  blocks(from: string, to: string): boolean;
  readonly sendErrors: boolean;
  /** Whether TCP segments are answered with a reset instead of being dropped. */
  readonly isFirewall?: boolean;
  readonly sparesDatagrams?: boolean;
  /** Whether the firewall's resets arrive at once, instead of after a round trip. */
  readonly isNearSender?: boolean;
}

/** Packet loss in one direction, in addition to that of the whole network. */
export interface OneWayLoss {
  readonly from: Nodes;
  readonly to: Nodes;
  readonly loss: number;
}

/** Latency to and from one node, in addition to that of the whole network. */
export interface Distance {
  readonly node: string;
  readonly latencyMs: number;
}

/** Decides when each datagram and stream segment arrives, if at all. */
export class Network {
  readonly counters: NetworkCounters = {
    sent: 0,
    bytes: 0,
    streamBytes: 0,
    lost: 0,
    duplicated: 0,
    cut: 0,
    undeliverable: 0,
    overflowed: 0,
    undecryptable: 0,
  };
  readonly #random: RandomSource;
  readonly #base: NetworkModel;
  /** Later changes override earlier ones. */
  readonly #changes = new Set<Partial<NetworkModel>>();
  readonly #cuts = new Set<Cut>();
  readonly #losses = new Set<OneWayLoss>();
  readonly #distances = new Set<Distance>();
  #model: NetworkModel;

  constructor(base: NetworkModel, random: RandomSource) {
    this.#base = base;
    this.#model = base;
    this.#random = random;
  }

  /** Adds a cut and returns a function that removes it. */
  cut(cut: Cut): () => void {
    this.#cuts.add(cut);
    return () => this.#cuts.delete(cut);
  }

  /** Adds packet loss in one direction and returns a function that removes it. */
  lose(loss: OneWayLoss): () => void {
    this.#losses.add(loss);
    return () => this.#losses.delete(loss);
  }

  /** Adds latency for one node and returns a function that removes it. */
  distance(distance: Distance): () => void {
    this.#distances.add(distance);
    return () => this.#distances.delete(distance);
  }

  /** Changes the model and returns a function that reverts the change. */
  change(change: Partial<NetworkModel>): () => void {
    const own = { ...change };
    this.#changes.add(own);
    this.#mix();
    return () => {
      this.#changes.delete(own);
      this.#mix();
    };
  }

  /** Removes all network faults. */
  heal(): void {
    this.#cuts.clear();
    this.#losses.clear();
    this.#distances.clear();
    this.#changes.clear();
    this.#mix();
  }

  /** The cut that stops packets from `from` to `to`, if there is one. */
  cutBetween(from: string, to: string, protocol: 'udp' | 'tcp' = 'udp'): Cut | undefined {
    for (const cut of this.#cuts) {
      if (protocol === 'udp' && cut.sparesDatagrams) continue;
      if (cut.blocks(from, to)) return cut;
    }
    return undefined;
  }

  /**
   * Returns a delay for each copy of a datagram: none if it is lost, and two if it is duplicated.
   */
  datagram(from: string, to: string): number[] {
    if (this.#isLost(from, to, this.#random)) {
      this.counters.lost += 1;
      return [];
    }
    const delays = [this.#datagramDelay(from, to)];
    if (this.#random.chance(this.#model.duplication)) {
      this.counters.duplicated += 1;
      delays.push(this.#datagramDelay(from, to));
    }
    return delays;
  }

  /**
   * Returns the delay of a stream segment, or `undefined` if it is lost and must be retransmitted.
   */
  segment(from: string, to: string, random = this.#random): number | undefined {
    return this.#isLost(from, to, random) ? undefined : this.#delay(from, to, random);
  }

  #isLost(source: string, target: string, random: RandomSource): boolean {
    for (const { from, to, loss } of this.#losses)
      if (isAmong(from, source) && isAmong(to, target) && random.chance(loss)) return true;
    return random.chance(this.#model.loss);
  }

  #datagramDelay(from: string, to: string): number {
    const late = this.#random.chance(this.#model.reordering)
      ? this.#random.between(0, this.#model.reorderingDelayMs)
      : 0;
    return this.#delay(from, to, this.#random) + late;
  }

  #delay(from: string, to: string, random: RandomSource): number {
    let delayMs = this.#model.latencyMs + random.exponential(this.#model.jitterMs);
    for (const { node, latencyMs } of this.#distances)
      if (node === from || node === to) delayMs += latencyMs;
    return delayMs;
  }

  #mix(): void {
    this.#model = Object.assign({}, this.#base, ...this.#changes);
  }
}

/** Blocks packets in one direction. */
export function oneWayCut(from: Nodes, to: Nodes, sendErrors: boolean): Cut {
  return { blocks: (source, target) => isAmong(from, source) && isAmong(to, target), sendErrors };
}

/** Rejects traffic in one direction: connections are refused, and datagrams are dropped. */
export function firewall(from: Nodes, to: Nodes, sparesDatagrams: boolean): Cut {
  return { ...oneWayCut(from, to, false), isFirewall: true, sparesDatagrams };
}

/** Blocks packets between groups. Unlisted nodes together form one more group. */
export function partition(groups: readonly (readonly string[])[]): Cut {
  const groupOf = new Map(groups.flatMap((group, index) => group.map((node) => [node, index])));
  return { blocks: (from, to) => groupOf.get(from) !== groupOf.get(to), sendErrors: false };
}

export function isAmong(nodes: Nodes, node: string): boolean {
  return nodes === 'all' || nodes.includes(node);
}
