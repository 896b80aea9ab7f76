import { IncomingRequest, type Payload } from '@tserf/core';
import { isStream, mappedStream, RequestRefusal } from '@tserf/core/internal';
import { jsonPayload } from './handle-event.js';

/** A member's request as plain data, which can be passed to a thread. */
export type RequestData = Pick<IncomingRequest, 'name' | 'from' | 'payload' | 'deadline'>;

/** What a plugin has responded with. */
export type PluginResponse = Payload | AsyncIterable<Payload>;

/**
 * `limit` is aborted when the entry's `timeout` expires or the plugin stops. Unlike
 * `request.signal`, it ignores the deadline and a cancellation, which the sender controls. It is used only by the
 * proxy of a threaded plugin, to terminate the threads.
 */
export type PluginResponder = (request: IncomingRequest, limit: AbortSignal) => unknown;

/**
 * The responders that a plugin has added with `onRequest`. They are kept in the plugin's thread, if
 * it has one.
 */
export class PluginResponders {
  readonly #byName = new Map<string, PluginResponder>();

  add(name: string, responder: PluginResponder): void {
    if (typeof name !== 'string' || typeof responder !== 'function')
      throw new TypeError('onRequest takes a name and a function');
    if (this.#byName.has(name)) throw new Error(`the request '${name}' already has a responder`);
    this.#byName.set(name, responder);
  }

  remove(name: string): void {
    this.#byName.delete(name);
  }

  clear(): void {
    this.#byName.clear();
  }

  async respond(
    request: RequestData & Pick<IncomingRequest, 'signal'>,
    limit: AbortSignal,
  ): Promise<PluginResponse> {
    const { name, from, payload, deadline } = request;
    const responder = this.#byName.get(name);
    if (responder === undefined)
      throw new RequestRefusal('NO_RESPONDER', 'the member has no responder for this request');
    const signal = AbortSignal.any([request.signal, limit]);
    const result = await responder(
      new IncomingRequest({ name, from, payload, deadline, signal }),
      limit,
    );
    if (!isStream(result)) return jsonPayload(result, 'the response');
    return mappedStream(result, (item) => jsonPayload(item, 'an item'));
  }
}
