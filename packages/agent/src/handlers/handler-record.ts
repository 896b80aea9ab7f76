import type { HandlerRecord } from '@tserf/client';
import type { Runner } from './runners.js';
import type { SingleHandler } from './single/single-handler.js';

/** What is known about a handler outside its queue and its plugin. */
interface EntryFacts extends Pick<HandlerRecord, 'mismatch' | 'nextRun'> {
  readonly single: Pick<SingleHandler, 'waiting' | 'quorumProblem'> | undefined;
  /** Number of events that wait for the Serf-style scripts ahead of this one. */
  readonly waitingInOrder: number;
}

/**
 * Maximum length of an error or problem in the handler list, which must fit in a single query
 * response.
 */
const reasonLengthLimit = 2_000;

/** Describes a handler for `tserf handlers`. */
export function handlerRecord(
  { queue, plugin }: Runner,
  { mismatch, single, waitingInOrder, nextRun }: EntryFacts,
): HandlerRecord {
  const { isHung, ...state } = queue.state;
  const quorumProblem = mismatch ? undefined : single?.quorumProblem();
  const active = quorumProblem === undefined ? 'idle' : 'no quorum';
  const resting = mismatch === undefined ? active : 'inactive';
  // While the plugin's setup is running, its current event counts as waiting.
  const held = plugin?.trouble === 'starting' ? state.running : 0;
  const busy = isHung ? 'hung' : state.running > 0 ? 'running' : resting;
  return {
    ...state,
    running: state.running - held,
    waiting: state.waiting + held + waitingInOrder + (single?.waiting ?? 0),
    state: plugin?.trouble ?? busy,
    mismatch,
    nextRun,
    lastError: state.lastError?.slice(0, reasonLengthLimit),
    problem: plugin?.problem?.slice(0, reasonLengthLimit) ?? quorumProblem,
    counters: plugin?.resources.counters ?? {},
    gauges: plugin?.resources.gauges.summary() ?? [],
    plugin: plugin?.shape.name,
    ...plugin?.versions,
    traits: plugin?.shape.protocol.traits ?? [],
  };
}
