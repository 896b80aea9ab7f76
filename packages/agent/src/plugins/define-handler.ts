import type { StandardSchemaV1 } from '@standard-schema/spec';
import type { Protocol } from '@tserf/client';
import type { MemberEvent, Payload, QueryEvent, UserEvent } from '@tserf/core';
import type { EventForm, ScheduleEvent } from '../node/events/event-pattern.js';
import type { CallFunctions, Implementation } from './calls.js';
import type { EventContext, HandlerContext } from './handler-context.js';
import type { Platforms } from './platforms.js';

type MaybePromise<T> = T | Promise<T>;

/** What a handler does. A stateless plugin has these functions beside its `name`; any other returns them from `setup`. */
export interface HandlerFunctions<Options = unknown> {
  /** Members joined, left, failed, or changed their tags: see `event.type`. */
  onMembers?(event: MemberEvent, context: EventContext<Options>): MaybePromise<void>;
  onUser?(event: UserEvent, context: EventContext<Options>): MaybePromise<void>;
  /** Answers an ordinary Serf query. Returns this node's response; `undefined` sends none. */
  onQuery?(query: QueryEvent, context: EventContext<Options>): MaybePromise<Payload>;
  /** A time of the entry's `every` or `cron` has come. Runs for a schedule never overlap on one node. */
  onSchedule?(event: ScheduleEvent, context: EventContext<Options>): MaybePromise<void>;
  /**
   * A reload has changed the entry of this handler: `context` has the new options, `before` are the old ones. Without this function, the
   * handler is stopped, and `setup` runs again.
   */
  reconfigure?(context: HandlerContext<Options>, before: Options): MaybePromise<void>;
  /** Runs once, after all other functions have finished: closes what `setup` opened. */
  stop?(): MaybePromise<void>;
}

/**
 * A handler plugin: what an entry of `handlers:` runs when its `use:` names this module.
 *
 * `on` is the default of the entry's `on:`. Without it, the handler gets every event for which it has a function.
 */
export interface HandlerDefinition<
  Schema extends StandardSchemaV1 = StandardSchemaV1,
  P extends Protocol = Protocol,
> extends HandlerFunctions<OptionsOf<Schema>> {
  /** Names the handler in logs, unless the configuration gives another name. */
  readonly name: string;
  /** Checks the `with:` of the configuration: a schema of Zod, or of any library that supports Standard Schema. */
  readonly options?: Schema;
  /**
   * Looks at valid options in the light of this machine, when the plugin is loaded. With `isElsewhere`, they are for another machine.
   * It must be quick, and change nothing.
   */
  review?(options: OptionsOf<Schema>, place: { readonly isElsewhere: boolean }): OptionsReview;
  /** The requests and queries that it answers, from `defineProtocol`. `setup` returns their functions. */
  readonly protocol?: P;
  /** Such as `['member-join', 'user:deploy']`. */
  readonly on?: readonly EventForm[];
  /**
   * Where the plugin runs, as in the `os` field of package.json: `['linux', 'darwin']`, or `['!win32']`. Elsewhere, the agent and
   * `tserf config check` refuse it. Default: everywhere.
   */
  readonly platforms?: Platforms | undefined;
  /** Set it if the plugin lets clients run code or change files. Where it is configured, TCP clients without a token may only read. */
  readonly privileged?: boolean | undefined;
  /**
   * The plugin uses `context.operators`, so the agent refuses to start without the setting `operators`, or with `thread: true`. Calls
   * declared as `signed` don't need this.
   */
  readonly takesSignedCommands?:
    | {
        /** `ACTION.*` for a role that names a resource, otherwise `ACTION`. The agent warns of near misses in the operators file. */
        readonly roles: readonly string[];
        /** The name of a boolean option of the plugin that turns signatures off. */
        readonly unless?: string;
      }
    | undefined;
  /**
   * Runs once for each entry of the configuration, before its first event. The functions that it returns share its variables: this is
   * where a handler keeps its state.
   */
  setup?(context: HandlerContext<OptionsOf<Schema>>): SetupResult<OptionsOf<Schema>, NoInfer<P>>;
}

/** What a plugin has to say about its options. */
export interface OptionsReview {
  /** They make the configuration invalid. `path` has the keys that lead to the value inside `with:`. */
  readonly problems?: readonly { readonly path: readonly string[]; readonly message: string }[];
  /** Consequences that the user should know. `tserf config check` prints them. */
  readonly notes?: readonly string[];
}

/** With a protocol, `setup` must return a function for each of its requests and queries. */
type SetupResult<Options, P extends Protocol> = Protocol extends P
  ? MaybePromise<(HandlerFunctions<Options> & Implementation) | undefined> | MaybePromise<void>
  : MaybePromise<HandlerFunctions<Options> & Group<P, 'requests'> & Group<P, 'queries'>>;

type Group<P extends Protocol, Key extends 'requests' | 'queries'> = [keyof P[Key]] extends [never]
  ? unknown
  : { readonly [_ in Key]: CallFunctions<P[Key]> };

type OptionsOf<Schema extends StandardSchemaV1> = StandardSchemaV1.InferOutput<Schema>;

/**
 * Defines a handler plugin, which its module exports as the default. For a plugin that answers commands or its copies on other members, see
 * `defineProtocol`.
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
export function defineHandler<const Schema extends StandardSchemaV1, P extends Protocol = Protocol>(
  definition: HandlerDefinition<Schema, P>,
): HandlerDefinition<Schema> {
  // The protocol's type has served its purpose, which is to check what `setup` returns.
  return definition as unknown as HandlerDefinition<Schema>;
}
