import type { Connection } from '../net/connection.js';
import type { Endpoint } from '../wire/endpoint.js';
import type { EngineNotice } from './protocol.js';

/** Clock, timers and sockets. The engine passes real ones, tests pass recorders. */
export interface World {
  /** Monotonic milliseconds with fractions. */
  nowMs(): number;
  /** Milliseconds since the epoch, for times that another thread reads. Never for durations. */
  wallClockMs(): number;
  /** Calls `run` once, at `atMs` or later. */
  at(atMs: number, run: () => void): void;
  /** Sends one datagram, best effort. Calls `failed` for an error of the operating system. */
  send(packet: Uint8Array, to: Endpoint, failed?: (error: Error) => void): void;
  /** Opens a stream, which ends after `timeoutMs` at the latest. Rejects with a ConnectionError. */
  dial(to: Endpoint, timeoutMs: number): Promise<Connection>;
  /** Resolves an address of a join list. Rejects with an AddressError. */
  lookUp(address: string): Promise<readonly Endpoint[]>;
  /** Passes a notice to the application. */
  tell(notice: EngineNotice): void;
}
