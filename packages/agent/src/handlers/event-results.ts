import type { EventResult } from '@tserf/client/protocol';
import type { ClusterEvent, QueryEvent } from '@tserf/core';
import { within } from '@tserf/core/internal';
import type { Handled } from './ordered-handlers.js';

/**
 * Maximum number of pending result queries. Beyond this limit, the oldest query is evicted, because
 * senders choose their own deadlines and may have stopped waiting long ago.
 */
const questionLimit = 1_000;

const errorLengthLimit = 2_000;

/**
 * Reports the handlers' results for the next event with a given name, when another member asks for
 * them.
 */
export class EventResults {
  readonly #questions = new Set<{
    readonly name: string;
    readonly answer: (results: Promise<EventResult[]> | undefined) => void;
  }>();

  /**
   * Resolves to the response once the event has been handled, or to undefined at the query's
   * deadline.
   */
  async answer({ text, deadline }: QueryEvent): Promise<string | undefined> {
    for (const oldest of this.#questions) {
      if (this.#questions.size < questionLimit) break;
      this.#questions.delete(oldest);
      oldest.answer(undefined);
    }
    let forget = () => {};
    const results = new Promise<EventResult[] | undefined>((answer) => {
      const question = { name: text, answer };
      this.#questions.add(question);
      forget = () => this.#questions.delete(question);
    });
    const known = await within(deadline - Date.now(), results, undefined);
    forget();
    return known && JSON.stringify(known);
  }

  /**
   * Responds to the pending queries for this event. `handled` has one element per handler of the
   * event.
   */
  add(event: ClusterEvent, handled: readonly Promise<readonly Handled[]>[]): void {
    if (event.type !== 'user') return;
    for (const { name, answer } of this.#questions)
      if (name === event.name) answer(Promise.all(handled).then((all) => all.flat().map(resultOf)));
  }
}

export function resultOf({ queue, isFinished, refusal }: Handled): EventResult {
  const { name, lastResult, lastError } = queue.state;
  if (refusal !== undefined) return { handler: name, outcome: 'failed', error: refusal };
  if (!isFinished) return { handler: name, outcome: 'unhandled' };
  if (lastResult === 'succeeded') return { handler: name, outcome: 'succeeded' };
  return { handler: name, outcome: 'failed', error: lastError?.slice(0, errorLengthLimit) };
}
