import type { EngineNotice } from '../engine/protocol.js';

export type LostEventsNotice = Extract<EngineNotice, { type: 'eventsLost' }>;

/** The key of an option of `Cluster.start` that only the agent sets, to warn in its status. */
export const onLostEvents = Symbol.for('tserf.onLostEvents');

export interface LostEventsOption {
  readonly [onLostEvents]?: (notice: LostEventsNotice) => void;
}

export function lostEventsText(cause: LostEventsNotice['cause']): string {
  const reason =
    cause === 'backlog'
      ? 'piled up while the main thread was busy'
      : 'arrived too late to be told from duplicates';
  return `events or queries were dropped, because they ${reason}`;
}
