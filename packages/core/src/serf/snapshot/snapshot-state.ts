import type { Coordinate } from '../../coordinates/coordinate.js';
import type { KnownPeer, RestoredState } from './restored-state.js';
import type { ClockName, SnapshotRecord } from './snapshot-record.js';

export interface SnapshotStateOptions {
  /** Whether to keep the members after a leave, so that the node rejoins them on the next start. */
  readonly rejoinAfterLeave: boolean;
  /** Maximum numbers of live and failed members to keep. The oldest are evicted first. */
  readonly aliveLimit: number;
  readonly failedLimit: number;
}

/** The state that results from applying a snapshot's records. Used for both reading and writing. */
export class SnapshotState {
  readonly #options: SnapshotStateOptions;
  readonly #alive = new Map<string, KnownPeer>();
  readonly #failed = new Map<string, KnownPeer>();
  readonly #clocks: Record<ClockName, number> = { clock: 0, 'event-clock': 0, 'query-clock': 0 };
  #coordinate: Coordinate | undefined;

  constructor(options: SnapshotStateOptions) {
    this.#options = options;
  }

  /** Number of live and failed members. */
  get size(): number {
    return this.#alive.size + this.#failed.size;
  }

  /** The live members, which may include this node. */
  alive(): KnownPeer[] {
    return [...this.#alive.values()];
  }

  time(clock: ClockName): number {
    return this.#clocks[clock];
  }

  apply(record: SnapshotRecord): void {
    switch (record.type) {
      case 'alive':
        this.#failed.delete(record.peer.name);
        keep(this.#alive, record.peer, this.#options.aliveLimit);
        break;
      case 'failed':
        this.#alive.delete(record.peer.name);
        keep(this.#failed, record.peer, this.#options.failedLimit);
        break;
      case 'not-alive':
        this.#alive.delete(record.name);
        this.#failed.delete(record.name);
        break;
      case 'clock':
      case 'event-clock':
      case 'query-clock':
        this.#clocks[record.type] = record.time;
        break;
      case 'coordinate':
        this.#coordinate = record.coordinate;
        break;
      case 'leave':
        if (!this.#options.rejoinAfterLeave) this.#forget();
        break;
      default:
        record satisfies never;
    }
  }

  /**
   * The shortest list of records for this state, in Serf's order, for a compacted file
   * (protocol/serf §19.3).
   */
  records(): SnapshotRecord[] {
    const times = Object.entries(this.#clocks) as [ClockName, number][];
    return [
      ...this.alive().map((peer) => ({ type: 'alive', peer }) as const),
      ...Array.from(this.#failed.values(), (peer) => ({ type: 'failed', peer }) as const),
      ...times.filter(([, time]) => time > 0).map(([type, time]) => ({ type, time })),
      ...(this.#coordinate === undefined
        ? []
        : [{ type: 'coordinate', coordinate: this.#coordinate } as const]),
    ];
  }

  /** Returns the state with which the node named `self` restarts. */
  restored(self: string): RestoredState {
    const peers = [...this.#alive.values(), ...this.#failed.values()];
    return {
      clock: this.#clocks.clock,
      eventClock: this.#clocks['event-clock'],
      queryClock: this.#clocks['query-clock'],
      peers: peers.filter(({ name }) => name !== self),
      coordinate: this.#coordinate,
    };
  }

  #forget(): void {
    this.#alive.clear();
    this.#failed.clear();
    for (const clock of Object.keys(this.#clocks) as ClockName[]) this.#clocks[clock] = 0;
  }
}

/**
 * Stores a peer's latest record, which replaces any earlier one and moves the peer to the end of
 * the map.
 */
function keep(peers: Map<string, KnownPeer>, peer: KnownPeer, limit: number): void {
  peers.delete(peer.name);
  peers.set(peer.name, peer);
  if (peers.size <= limit) return;
  const [oldest] = peers.keys();
  if (oldest !== undefined) peers.delete(oldest);
}
