import type { StandardSchemaV1 } from '@standard-schema/spec';
import type {
  MemberEvent,
  Payload,
  Query,
  QueryEvent,
  QueryOptions,
  SerfMember,
  UserEvent,
} from '@tserf/core';
import type { Operators } from '@tserf/signing';
import type { EventForm } from '../node/events/event-pattern.js';

/** What a handler can write to the agent's log. Each line begins with the handler's name. */
export interface HandlerLog {
  debug(text: string): void;
  info(text: string): void;
  warn(text: string): void;
  error(text: string): void;
}

/** What a handler gets from its agent. */
export interface HandlerContext<Options = unknown> {
  /** The checked `with:` of the configuration, with defaults. */
  readonly options: Options;
  readonly log: HandlerLog;
  /** This node, as the other members see it now. */
  readonly self: SerfMember;
  /** All members of any status, this node included. */
  members(): readonly SerfMember[];
  /** Sends an event to the whole cluster. Resolves when it is on its way. */
  event(name: string, payload?: Payload): Promise<void>;
  /** Asks the members a query. Resolves when it is on its way; its answers follow. */
  query(name: string, payload?: Payload, options?: QueryOptions): Promise<Query>;
  /**
   * Sets a tag of this node; without a value, removes what this handler has set. Resolves when the change was sent to the cluster. If
   * several handlers set a tag, it has the values of all: `down=redis,web`. A tag that the operator has set stays as it is. The tag is
   * removed when the handler stops, unless the agent ends, too. Changes of the tag `down` are collected, and sent once in ten seconds.
   */
  setTag(name: string, value: string | undefined): Promise<void>;
  /**
   * In `setup`: aborted when the handler is stopped, because the agent ends or its configuration changes. In the other functions:
   * also aborted at the `timeout`. Pass it to `fetch` and the like, so that work ends in time.
   */
  readonly signal: AbortSignal;
  /**
   * A folder of this handler's own that survives restarts, created on first use: `data_dir`, the node's name, the handler's name.
   */
  readonly dir: string;
  /**
   * Checks signed orders, for a plugin with messages of its own; for events and queries, `signed: true` does it. Undefined without the
   * setting `operators`, and with `thread: true`.
   */
  readonly operators?: Operators | undefined;
  /** Adds to a counter of this handler, which `tserf handlers` shows. */
  count(counter: string, by?: number): void;
  /**
   * Reports a present value, such as a length or a temperature, for the [metrics](../../docs/metrics.md) of the agent. Without a value,
   * removes it. `gauge('queue_length', 7, { queue: 'mail' })` becomes `tserf_queue_length{handler="…",queue="mail"} 7`.
   */
  gauge(name: string, value: number | undefined, labels?: Readonly<Record<string, string>>): void;
  /**
   * Reports a problem that lasts, such as a missing program or a refused connection; `undefined` when it is over. The agent logs
   * each change, and `tserf handlers` shows the current problem.
   */
  problem(text: string | undefined): void;
}

/** The context of one event. */
export interface EventContext<Options = unknown> extends HandlerContext<Options> {
  /** Identifies the event, also when it is handled again. For user events and queries it is the same on all members. */
  readonly eventId: string;
}

/** A request of an RPC client to this agent's handler. */
export class HandlerRequest {
  readonly payload: Uint8Array | undefined;

  constructor(payload: Uint8Array | undefined) {
    this.payload = payload;
  }

  /** The payload as text; empty without a payload. */
  get text(): string {
    return new TextDecoder().decode(this.payload);
  }

  /** The payload parsed as JSON. Throws a SyntaxError when it is not JSON. */
  json(): unknown {
    return JSON.parse(this.text);
  }
}

type MaybePromise<T> = T | Promise<T>;

/** What a handler does. A plugin without state has these functions beside its `name`; the others return them from `setup`. */
export interface HandlerFunctions<Options = unknown> {
  /** Members joined, left, failed, or changed their tags: see `event.type`. */
  onMembers?(event: MemberEvent, context: EventContext<Options>): MaybePromise<void>;
  onUser?(event: UserEvent, context: EventContext<Options>): MaybePromise<void>;
  /** Returns the answer of this node; `undefined` sends none. */
  onQuery?(query: QueryEvent, context: EventContext<Options>): MaybePromise<Payload>;
  /**
   * A request of a program on this machine, such as a command of `tserf`, sent with `client.request(name, payload)` of
   * `@tserf/client`. Returns the answer; an error's message goes to the asker. Both payloads may have up to 16 MiB.
   */
  onRequest?(request: HandlerRequest, context: HandlerContext<Options>): MaybePromise<Payload>;
  /**
   * A reload has changed the entry of this handler: `context` has the new options, `before` are the old ones. Without this function, the
   * handler is stopped, and `setup` runs again.
   */
  reconfigure?(context: HandlerContext<Options>, before: Options): MaybePromise<void>;
  /** Runs once, after all other functions have ended: closes what `setup` opened. */
  stop?(): MaybePromise<void>;
}

/**
 * A handler plugin: what an entry of `handlers:` runs when its `use:` names this module.
 *
 * `on` is the default of the entry's `on:`. Without it, the handler gets every event for which it has a function.
 */
export interface HandlerDefinition<Schema extends StandardSchemaV1 = StandardSchemaV1>
  extends HandlerFunctions<OptionsOf<Schema>> {
  /** Names the handler in logs, unless the configuration gives another name. */
  readonly name: string;
  /** Checks the `with:` of the configuration: a schema of Zod, or of any library that supports Standard Schema. */
  readonly options?: Schema;
  /** Such as `['member-join', 'user:deploy']`. */
  readonly on?: readonly EventForm[];
  /** The plugin lets clients run code or change files. Where it is configured, TCP clients without a token may only read. */
  readonly privileged?: boolean | undefined;
  /** The plugin uses `context.operators`. The agent does not start without them, unless the plugin has the option `unsigned: true`. */
  readonly takesSignedCommands?: boolean | undefined;
  /**
   * The requests that change nothing and return no secret: JSON objects of up to 4 KiB whose `type` is in this list. They need the
   * right `read`; all others need `plugin:NAME`.
   */
  readonly reads?: readonly string[] | undefined;
  /**
   * Runs once for each entry of the configuration, before its first event. The functions that it returns share its variables: this is
   * where a handler keeps its state.
   */
  setup?(
    context: HandlerContext<OptionsOf<Schema>>,
  ): MaybePromise<HandlerFunctions<OptionsOf<Schema>> | undefined> | MaybePromise<void>;
}

type OptionsOf<Schema extends StandardSchemaV1> = StandardSchemaV1.InferOutput<Schema>;

/**
 * Defines a handler plugin. The module of a plugin exports it as its default.
 *
 * ```ts
 * export default defineHandler({
 *   name: 'counter',
 *   options: z.object({ first: z.int().default(1) }),
 *   setup({ options }) {
 *     let next = options.first;
 *     return {
 *       onUser: ({ name }, { log }) => log.info(`${next++}: ${name}`),
 *       onQuery: () => String(next),
 *     };
 *   },
 * });
 * ```
 */
export function defineHandler<const Schema extends StandardSchemaV1>(
  definition: HandlerDefinition<Schema>,
): HandlerDefinition<Schema> {
  return definition;
}
