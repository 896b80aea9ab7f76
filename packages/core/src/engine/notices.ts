// Prepares data for the other thread. Payloads are copied, because cloning a view would clone the
// whole datagram.
import type { SerfEvent } from '../serf/event.js';
import { ownedBytes } from '../wire/msgpack-reader.js';
import type { EngineNotice } from './protocol.js';

/** Converts timestamps to wall-clock time, because each thread has its own monotonic clock. */
export interface Clocks {
  nowMs(): number;
  wallClockMs(): number;
}

export function eventNotice(
  event: SerfEvent,
  clocks: Clocks,
): Extract<EngineNotice, { type: 'event' }>['event'] {
  switch (event.type) {
    case 'user':
      return { ...event, payload: event.payload && ownedBytes(event.payload) };
    case 'query': {
      const { deadlineMs, ...rest } = event;
      return {
        ...rest,
        payload: event.payload && ownedBytes(event.payload),
        deadline: toWallClock(deadlineMs, clocks),
      };
    }
    default:
      return { type: event.type, members: event.members };
  }
}

/** Converts a timestamp on the engine's clock to milliseconds since the epoch. */
export function toWallClock(atMs: number, clocks: Clocks): number {
  return Math.round(clocks.wallClockMs() + (atMs - clocks.nowMs()));
}
