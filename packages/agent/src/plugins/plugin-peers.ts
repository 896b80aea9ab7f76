import { AsyncResource } from 'node:async_hooks';
import type { RequestResponder } from '@tserf/core';
import { withDeclarations } from '@tserf/core/internal';
import type { Peers } from '../node/peers.js';
import { jsonPayload } from './handle-event.js';
import type { PeerFunctions } from './handler-context.js';
import { PluginResponders } from './plugin-responders.js';

/**
 * Exposes `Cluster`'s requests and key ownership to a plugin, and removes the plugin's
 * registrations when it stops.
 */
export class PluginPeers {
  readonly responders = new PluginResponders();
  /** The functions to expose in the plugin's context. */
  readonly functions: PeerFunctions;
  /** The request names that the node routes to this plugin. */
  readonly #claimed = new Set<string>();
  readonly #watches = new Set<() => void>();
  #isClosed = false;

  /**
   * @param route Receives every request for the plugin, applies the rules of its entry, and then
   *   calls `responders`.
   */
  constructor(peers: Peers, route: RequestResponder) {
    const requests = withDeclarations({
      request: async (target, name, payload, options) =>
        peers.request(target, name, jsonPayload(payload), options),
      requestStream: (target, name, payload, options) =>
        peers.requestStream(target, name, jsonPayload(payload), options),
      onRequest: (name, responder) => {
        if (this.#isClosed) return;
        if (!this.#claimed.has(name)) peers.onRequest(name, route);
        this.#claimed.add(name);
        this.responders.add(name, responder);
      },
      offRequest: (name) => {
        this.responders.remove(name);
        if (this.#claimed.delete(name)) peers.offRequest(name);
      },
    });
    this.functions = {
      ...requests,
      ownerOf: (key, options) => peers.ownerOf(key, options),
      ownersOf: (key, options) => peers.ownersOf(key, options),
      watchOwners: (options, listener) => {
        if (this.#isClosed) return () => {};
        // All listeners are called together, but an uncaught error must name this one's plugin.
        const own = typeof listener === 'function' ? AsyncResource.bind(listener) : listener;
        const stop = peers.watchOwners(options, own);
        this.#watches.add(stop);
        return () => {
          this.#watches.delete(stop);
          stop();
        };
      },
    };
  }

  /**
   * Removes the responders and watches when `setup` fails or the plugin's threads exit. Request
   * names stay claimed, so that the next request reruns `setup`.
   */
  reset(): void {
    this.responders.clear();
    for (const stop of this.#watches) stop();
    this.#watches.clear();
  }

  close(): void {
    this.#isClosed = true;
    this.reset();
    for (const name of this.#claimed) this.functions.offRequest(name);
  }
}
