import type { IncomingRequest, UserEvent } from '@tserf/core';
import type { SingleHandler, SingleHost, SingleOptions } from './single-handler.js';

/**
 * The `single` handlers of an agent, by name. A reload that changes an entry keeps what its handler
 * knows and holds.
 */
export class SingleHandlers {
  readonly #host: SingleHost;
  #byName = new Map<string, SingleHandler>();
  #create: typeof SingleHandler | undefined;

  constructor(host: SingleHost) {
    this.#host = host;
  }

  /** Call this before the first handler is configured. Most agents have none. */
  async load(): Promise<void> {
    this.#create ??= (await import('./single-handler.js')).SingleHandler;
  }

  get(name: string): SingleHandler | undefined {
    return this.#byName.get(name);
  }

  /** @param heirOf Returns the entry of this name if it is no longer `single`. */
  configure(
    entries: ReadonlyMap<string, SingleOptions>,
    heirOf?: (name: string) => { take(event: UserEvent): unknown } | undefined,
  ): void {
    const before = this.#byName;
    this.#byName = new Map();
    for (const [name, handler] of before) {
      if (entries.has(name)) continue;
      const heir = heirOf?.(name);
      if (heir !== undefined) for (const event of handler.release()) heir.take(event);
      void handler.close('removed');
    }
    for (const [name, options] of entries) {
      if (this.#create === undefined) throw new Error('the single handlers were not loaded');
      const handler = before.get(name) ?? new this.#create(name, options, this.#host);
      this.#byName.set(name, handler);
      handler.configure(options);
    }
  }

  /** A change of tags may change whom `where` selects, without changing any owner. */
  membersChanged(): void {
    for (const handler of this.#byName.values()) handler.membersChanged();
  }

  /** Returns undefined unless the request is about a handler's events. */
  respond(request: IncomingRequest): object | undefined {
    const { handler, report } = Object(request.json());
    if (typeof handler !== 'string') return undefined;
    return this.#byName.get(handler)?.respond(request.from, report) ?? {};
  }

  /** Resolves once the other candidates know what this node has finished. */
  async stop(): Promise<void> {
    await Promise.all([...this.#byName.values()].map((handler) => handler.close('stopping')));
  }
}
