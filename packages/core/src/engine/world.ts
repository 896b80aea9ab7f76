import type { Connection } from '../net/connection.js';
import type { MemberLists, SerfInput } from '../serf/input.js';
import type { SerfMember } from '../serf/member.js';
import type { Endpoint } from '../wire/endpoint.js';
import type { EngineNotice } from './protocol.js';

/** Clock, timers and sockets. The engine passes real ones, and tests pass recording fakes. */
export interface World extends Application {
  /** Monotonic time in fractional milliseconds. */
  nowMs(): number;
  /**
   * Milliseconds since the epoch, for timestamps that another thread reads. Don't use it to measure
   * durations.
   */
  wallClockMs(): number;
  /** Calls `run` once, at `atMs` or later. */
  at(atMs: number, run: () => void): void;
  /** Sends one datagram, best effort. Calls `failed` if the operating system reports an error. */
  send(packet: Uint8Array, to: Endpoint, failed?: (error: Error) => void): void;
  /** Opens a stream that is closed after at most `timeoutMs`. Rejects with a ConnectionError. */
  dial(to: Endpoint, timeoutMs: number): Promise<Connection>;
  /** Resolves an entry of a join list. Rejects with an AddressError. */
  lookUp(address: string): Promise<readonly Endpoint[]>;
  /** How long what is read now may have been waiting, because this thread wasn't running. */
  stalledMs(): number;
}

/** Lets a test change a node's world. The engine must then run in the application's thread. */
export type Intercept = (world: World, node: InterceptedNode) => World;

export interface InterceptedNode {
  readonly name: string;
  /** Not `SerfNode`, whose types would become part of the public ones. */
  readonly node: { readonly local: SerfMember; readonly memberLists: MemberLists };
  feed(input: SerfInput): void;
}

/** The engine's way to the application's thread. */
export interface Application {
  /** Passes a notice to the application. */
  notify(notice: EngineNotice): void;
  /** Whether the application can be given another batch of calls from this member. */
  hasRoomFor(member: string): boolean;
}
