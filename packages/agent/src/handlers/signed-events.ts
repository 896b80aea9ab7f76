import { type ClusterEvent, QueryEvent, UserEvent } from '@tserf/core';
import { createMutex } from '@tserf/core/internal';
import type { Operators, Verdict } from '@tserf/signing';
import { payloadHash, unwrapPayload } from '@tserf/signing';
import { resultOf } from './event-results.js';
import type { HandlerQueue } from './handler-queue.js';
import type { Handled } from './ordered-handlers.js';

type Message = UserEvent | QueryEvent;

/** A handler with `signed: true`. */
interface SignedHandler {
  readonly queue: HandlerQueue;
  readonly gate: { take(event: ClusterEvent): Promise<boolean> };
}

/** Maximum number of events awaiting verification. Additional events are dropped and counted. */
const waitingLimit = 1_024;

/**
 * Separates an event from the signed command in its payload. `signedCommand` is empty if there is
 * none.
 */
export function unwrapEvent(event: ClusterEvent): { event: ClusterEvent; signedCommand: string } {
  const signed = 'members' in event ? undefined : unwrapPayload(event.payload);
  if ('members' in event || signed === undefined) return { event, signedCommand: '' };
  return { event: copyOf(event, { payload: signed.payload }), signedCommand: signed.text };
}

function copyOf(event: Message, fields: Partial<Pick<Message, 'payload' | 'signer'>>): Message {
  return event.type === 'user'
    ? new UserEvent({ ...event, ...fields })
    : new QueryEvent({ ...event, ...fields, respond: (answer) => event.respond(answer) });
}

/**
 * Verifies the operator signatures of user events and queries in arrival order, and passes valid
 * ones to the handlers with `signed: true`.
 */
export class SignedEvents {
  readonly #operators: () => Operators | undefined;
  readonly #inOrder = createMutex();
  #waiting = 0;

  constructor(operators: () => Operators | undefined) {
    this.#operators = operators;
  }

  /** Resolves once the handlers have finished with the event, or the event has been rejected. */
  async take(event: Message, text: string, handlers: readonly SignedHandler[]): Promise<Handled[]> {
    if (this.#waiting >= waitingLimit) {
      for (const { queue } of handlers) queue.drop('full');
      return [];
    }
    this.#waiting += 1;
    const { refusal, signer, key } = await this.#inOrder(() => this.#accept(event, text));
    this.#waiting -= 1;
    if (refusal !== undefined) {
      if (event.type === 'query') await event.respond(`refused: ${refusal}`).catch(() => undefined);
      return handlers.map(({ queue }) => ({ queue, isFinished: false, refusal }));
    }
    const signed = copyOf(event, { signer });
    const run = async ({ queue, gate }: SignedHandler) => {
      const handled = { queue, isFinished: await gate.take(signed) };
      const { outcome: result, error: reason } = resultOf(handled);
      if (result !== 'unhandled')
        void this.#operators()?.record({ ...subjectOf(event), text, signer, key, result, reason });
      return handled;
    };
    return Promise.all(handlers.map(run));
  }

  async #accept(event: Message, text: string): Promise<Verdict> {
    const verdict = await this.#operators()?.accept(text, {
      ...subjectOf(event),
      check: ({ sha256 }) =>
        sha256 === payloadHash(event.payload)
          ? undefined
          : 'the payload does not match the signature',
    });
    if (verdict === undefined) return { refusal: "this node has no 'operators' setting" };
    return verdict.refusal && text === ''
      ? { refusal: `${verdict.refusal} (send it with -sign)` }
      : verdict;
  }
}

function subjectOf({ type, name }: Message) {
  return { action: type === 'user' ? 'event' : type, resource: name };
}
