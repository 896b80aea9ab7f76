import type { RandomSource } from '../determinism/random-source.js';

/** Names of nodes. */
export type Nodes = readonly string[] | 'all';

/** The behaviour of the network. Times are in milliseconds, rates from 0 to 1. */
export interface NetworkModel {
  /** The shortest time in one direction. */
  readonly latencyMs: number;
  /** The mean additional time. A few packets take many times as long. */
  readonly jitterMs: number;
  /** The share of lost datagrams. Streams retransmit lost segments. */
  readonly loss: number;
  readonly duplication: number;
  /** The share of datagrams that are delayed by up to `reorderingDelayMs`, so that later ones overtake them. */
  readonly reordering: number;
  readonly reorderingDelayMs: number;
}

/** A quiet local network. */
export const calmNetwork: NetworkModel = {
  latencyMs: 0.2,
  jitterMs: 0.3,
  loss: 0,
  duplication: 0,
  reordering: 0,
  reorderingDelayMs: 50,
};

/** What happened to all datagrams. */
export interface NetworkCounters {
  sent: number;
  bytes: number;
  /** Bytes of state exchanges. */
  streamBytes: number;
  lost: number;
  duplicated: number;
  /** Stopped by a cut or a partition. */
  cut: number;
  /** Sent to an address without a running process. */
  unheard: number;
  /** Dropped because the socket buffer of a paused process was full. */
  overflowed: number;
  /** Encrypted with a key that the receiver does not have. */
  unopened: number;
}

/** A broken connection between nodes. `sendErrors`: the sender gets an error. */
export interface Cut {
  blocks(from: string, to: string): boolean;
  readonly sendErrors: boolean;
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
    unheard: 0,
    overflowed: 0,
    unopened: 0,
  };
  readonly #random: RandomSource;
  readonly #base: NetworkModel;
  /** Later changes override earlier ones. */
  readonly #changes = new Set<Partial<NetworkModel>>();
  readonly #cuts = new Set<Cut>();
  #model: NetworkModel;

  constructor(base: NetworkModel, random: RandomSource) {
    this.#base = base;
    this.#model = base;
    this.#random = random;
  }

  /** Adds a cut and returns a function that ends it. */
  cut(cut: Cut): () => void {
    this.#cuts.add(cut);
    return () => this.#cuts.delete(cut);
  }

  /** Changes the model and returns a function that ends the change. */
  change(change: Partial<NetworkModel>): () => void {
    const own = { ...change };
    this.#changes.add(own);
    this.#mix();
    return () => {
      this.#changes.delete(own);
      this.#mix();
    };
  }

  /** Ends all faults of the network. */
  heal(): void {
    this.#cuts.clear();
    this.#changes.clear();
    this.#mix();
  }

  /** The cut that stops packets from `from` to `to`, if there is one. */
  cutBetween(from: string, to: string): Cut | undefined {
    for (const cut of this.#cuts) if (cut.blocks(from, to)) return cut;
    return undefined;
  }

  /** The delays of the copies of one datagram: none if it is lost, two if it is duplicated. */
  datagram(): number[] {
    if (this.#random.chance(this.#model.loss)) {
      this.counters.lost += 1;
      return [];
    }
    const delays = [this.#datagramDelay()];
    if (this.#random.chance(this.#model.duplication)) {
      this.counters.duplicated += 1;
      delays.push(this.#datagramDelay());
    }
    return delays;
  }

  /** The delay of a stream segment; `undefined` if it is lost and must be sent again. */
  segment(): number | undefined {
    return this.#random.chance(this.#model.loss) ? undefined : this.#delay();
  }

  #datagramDelay(): number {
    const late = this.#random.chance(this.#model.reordering)
      ? this.#random.between(0, this.#model.reorderingDelayMs)
      : 0;
    return this.#delay() + late;
  }

  #delay(): number {
    return this.#model.latencyMs + this.#random.exponential(this.#model.jitterMs);
  }

  #mix(): void {
    this.#model = Object.assign({}, this.#base, ...this.#changes);
  }
}

/** Stops packets in one direction. */
export function oneWayCut(from: Nodes, to: Nodes, sendErrors: boolean): Cut {
  return { blocks: (source, target) => isAmong(from, source) && isAmong(to, target), sendErrors };
}

/** Stops packets between different groups. Nodes in no group form a group of their own. */
export function partition(groups: readonly (readonly string[])[]): Cut {
  const groupOf = new Map(groups.flatMap((group, index) => group.map((node) => [node, index])));
  return { blocks: (from, to) => groupOf.get(from) !== groupOf.get(to), sendErrors: false };
}

function isAmong(nodes: Nodes, node: string): boolean {
  return nodes === 'all' || nodes.includes(node);
}
