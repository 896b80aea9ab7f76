import type { SerfEvent } from '../serf/event.js';
import { withoutSurroundings } from '../wire/msgpack-reader.js';
import type { EngineNotice } from './protocol.js';

/**
 * Prepares data for the other thread. Bytes may be a view of a whole datagram, which would be cloned with them. Times become times
 * of the wall clock, because each thread has its own monotonic clock.
 */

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
      return { ...event, payload: event.payload && withoutSurroundings(event.payload) };
    case 'query': {
      const { deadlineMs, ...rest } = event;
      return {
        ...rest,
        payload: event.payload && withoutSurroundings(event.payload),
        deadline: toWallClock(deadlineMs, clocks),
      };
    }
    default:
      return { type: event.type, members: event.members };
  }
}

/** Converts a time of the engine's clock to milliseconds since the epoch. */
export function toWallClock(atMs: number, clocks: Clocks): number {
  return Math.round(clocks.wallClockMs() + (atMs - clocks.nowMs()));
}
