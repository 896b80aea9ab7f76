import type { Coordinate } from '../../coordinates/coordinate.js';
import { endpointOfMember, type SerfMember } from '../member.js';
import type { SerfOutput } from '../output.js';
import type { KnownPeer } from './restored-state.js';
import type { ClockName, SnapshotRecord } from './snapshot-record.js';
import type { SnapshotState } from './snapshot-state.js';

/** The times of the three Lamport clocks. */
export type ClockTimes = Readonly<Record<ClockName, number>>;

/**
 * Turns the outputs of a node into snapshot records (protocol/serf §19). The caller applies the
 * records before the next call.
 */
export class SnapshotRecorder {
  readonly #self: string;
  readonly #state: Pick<SnapshotState, 'time'>;
  #hasLeft = false;

  /** `state` is the state that the caller applies the records to. */
  constructor(self: string, state: Pick<SnapshotState, 'time'>) {
    this.#self = self;
    this.#state = state;
  }

  /** The records for an output. After this node's leave, only its clock is recorded. */
  recordsFor(output: SerfOutput): readonly SnapshotRecord[] {
    if (this.#hasLeft) return none;
    if (output.type === 'peerForgotten') return [{ type: 'not-alive', name: output.name }];
    if (output.type !== 'event') return none;
    const { event } = output;
    switch (event.type) {
      case 'member-join':
        return event.members.map((member) => ({ type: 'alive', peer: peerOf(member) }));
      case 'member-leave':
        return event.members.map(({ name }) => ({ type: 'not-alive', name }));
      case 'member-failed':
        return event.members.flatMap((member) => this.#failure(member));
      default:
        return none;
    }
  }

  /**
   * Returns records for the clocks that have advanced. Each stores the clock minus one, which is
   * the time of the latest message. Recording the clocks rather than the times of delivered
   * messages means that queries for other members aren't processed again after a restart
   * (protocol/serf §24, 17).
   */
  clocks(times: ClockTimes): readonly SnapshotRecord[] {
    const names: readonly ClockName[] = this.#hasLeft ? ['clock'] : clockNames;
    return names
      .map((type) => ({ type, time: times[type] - 1 }))
      .filter(({ type, time }) => time > this.#state.time(type));
  }

  coordinate(coordinate: Coordinate): readonly SnapshotRecord[] {
    return [{ type: 'coordinate', coordinate }];
  }

  /** Returns the records to write when this node is about to leave. */
  leave(): readonly SnapshotRecord[] {
    if (this.#hasLeft) return none;
    this.#hasLeft = true;
    return [{ type: 'leave' }];
  }

  /**
   * Writes two records: Serf's `not-alive`, so that Serf doesn't dial the member after a restart,
   * and our own `failed`, which Serf reads as a comment (protocol/serf §19.3).
   */
  #failure(member: SerfMember): SnapshotRecord[] {
    const { name } = member;
    const gone = { type: 'not-alive', name } as const;
    return name === this.#self ? [gone] : [gone, { type: 'failed', peer: peerOf(member) }];
  }
}

const none: readonly SnapshotRecord[] = [];

const clockNames: readonly ClockName[] = ['clock', 'event-clock', 'query-clock'];

function peerOf(member: SerfMember): KnownPeer {
  return { name: member.name, endpoint: endpointOfMember(member) };
}
