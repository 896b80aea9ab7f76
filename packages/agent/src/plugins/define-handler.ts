import type { StandardSchemaV1 } from '@standard-schema/spec';
import type { Protocol } from '@tserf/client';
import type { MemberEvent, Payload, QueryEvent, UserEvent } from '@tserf/core';
import type { Verdict } from '@tserf/signing';
import type { EventForm, ScheduleEvent } from '../node/events/event-pattern.js';
import type { StateFormat } from '../state/format.js';
import type { CheckedFileOptions } from '../state/state-check.js';
import type { StateFile } from '../state/state-file.js';
import type { CallFunctions, Implementation } from './calls.js';
import type { EventContext, HandlerContext } from './handler-context.js';
import type { Platforms } from './platforms.js';

type MaybePromise<T> = T | Promise<T>;

/**
 * A handler's callbacks. A stateless plugin defines them next to its `name`, and a stateful one
 * returns them from `setup`.
 */
export interface HandlerFunctions<Options = unknown> {
  /** Called when members join, leave, fail or change their tags. See `event.type`. */
  onMembers?(event: MemberEvent, context: EventContext<Options>): MaybePromise<void>;
  onUser?(event: UserEvent, context: EventContext<Options>): MaybePromise<void>;
  /** Handles an ordinary Serf query. Returns this node's response, or `undefined` to send none. */
  onQuery?(query: QueryEvent, context: EventContext<Options>): MaybePromise<Payload>;
  /**
   * Called on the entry's `every` or `cron` schedule. Scheduled runs never overlap on the same
   * node.
   */
  onSchedule?(event: ScheduleEvent, context: EventContext<Options>): MaybePromise<void>;
  /**
   * Called when a reload changes this handler's entry. `context` has the new options, and `before`
   * the old ones. If it fails, the next reload calls it again. Without this function, the handler
   * is stopped and `setup` runs again.
   */
  reconfigure?(context: HandlerContext<Options>, before: Options): MaybePromise<void>;
  /**
   * Called when a reload leaves this handler's entry unchanged. Use it to look at files again. The
   * reload doesn't wait for it, and a failure is logged.
   */
  onReload?(context: HandlerContext<Options>): MaybePromise<void>;
  /**
   * Called when this node has been retired and drained. Use it to stop for good whatever would outlive
   * the agent. The plugin's signal is already aborted, and `stop` follows. It may take 15 minutes. If
   * it throws or is interrupted, it runs again at the agent's next start.
   *
   * @returns Lines for `tserf retire` to print.
   */
  onRetire?(): MaybePromise<readonly string[] | undefined>;
  /**
   * Called once, after all other callbacks have finished. Use it to close whatever `setup` opened.
   */
  stop?(): MaybePromise<void>;
}

/**
 * A handler plugin, which runs when a `handlers:` entry names its module in `use:`.
 *
 * `on` is the default for the entry's `on:`. Without it, the handler receives every event that it
 * has a callback for.
 */
export interface HandlerDefinition<
  Schema extends StandardSchemaV1 = StandardSchemaV1,
  P extends Protocol = Protocol,
> extends HandlerFunctions<OptionsOf<Schema>> {
  /** The handler's name in logs, unless the configuration overrides it. */
  readonly name: string;
  /** A schema for the entry's `with:` options, from Zod or any Standard Schema library. */
  readonly options?: Schema;
  /**
   * Checks schema-valid options against this machine when the plugin is loaded. With
   * `isForOtherHost`, the options are for another machine. It must be fast and have no side
   * effects.
   */
  review?(options: OptionsOf<Schema>, place: { readonly isForOtherHost: boolean }): OptionsReview;
  /**
   * Lets `tserf config check` find out whether this version can use the stored state, before an
   * upgrade. Open the same state files as `setup` does. It runs in a thread while another version
   * of the plugin may be running, and only if the plugin's directory exists. It must change
   * nothing.
   *
   * @experimental
   */
  checkState?(context: StateCheckContext<OptionsOf<Schema>>): MaybePromise<void>;
  /**
   * The requests and queries that the plugin serves, from `defineProtocol`. `setup` returns their
   * implementations.
   */
  readonly protocol?: P;
  /** The default event filter, such as `['member-join', 'user:deploy']`. */
  readonly on?: readonly EventForm[];
  /**
   * The supported platforms, as in the `os` field of package.json, such as `['linux', 'darwin']` or
   * `['!win32']`. On any other platform, the agent and `tserf config check` reject the plugin.
   * Default: all.
   */
  readonly platforms?: Platforms | undefined;
  /**
   * Set this if the plugin lets clients run code or change files. On agents that run such a plugin,
   * TCP clients without a token are read-only by default.
   */
  readonly privileged?: boolean | undefined;
  /**
   * Set this if the plugin uses `context.operators`. The agent then refuses to start if the
   * `operators` setting is missing or the entry has `thread: true`. It is not needed for calls that
   * are declared as `signed`.
   *
   * @experimental
   */
  readonly takesSignedCommands?:
    | {
        /**
         * The required roles: `ACTION.*` for a role that names a resource, otherwise `ACTION`. The
         * agent warns about likely misspellings of these roles in the operators file.
         */
        readonly roles: readonly string[];
        /** The name of a boolean option of the plugin that turns signatures off. */
        readonly unless?: string;
      }
    | undefined;
  /**
   * Runs once per configuration entry, before its first event. The returned functions close over
   * its variables, so this is where a handler keeps its state.
   */
  setup?(context: HandlerContext<OptionsOf<Schema>>): SetupResult<OptionsOf<Schema>, NoInfer<P>>;
}

/** The result of a plugin's `review`. */
export interface OptionsReview {
  /** Errors that make the configuration invalid. `path` locates the value inside `with:`. */
  readonly problems?: readonly { readonly path: readonly string[]; readonly message: string }[];
  /** Consequences that the user should know about. `tserf config check` prints them. */
  readonly notes?: readonly string[];
}

/**
 * A read-only view of a plugin's state. Opening a file checks it: a record that is intact but that
 * this version can't read fails the check, and any other unreadable file is a warning.
 *
 * @experimental
 */
export interface StateCheckContext<Options = unknown>
  extends Pick<HandlerContext<Options>, 'options' | 'dir' | 'stateDirectory'> {
  /** As in `HandlerContext`, but the file can't be changed. Read it through `salvaged`. */
  stateFile<Value>(
    path: string,
    format: StateFormat<Value>,
    options?: CheckedFileOptions,
  ): Promise<StateFile<Value>>;
  /**
   * Checks the signature and role of a stored command, regardless of its age. Resolves to undefined
   * without the `operators` setting.
   */
  verify(text: string): Promise<Verdict | undefined>;
  /**
   * Fails the check. Say what to do before the upgrade. Never refuse for damage, because the check
   * also gates the changes that may repair it.
   */
  refuse(problem: string): void;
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
 * Defines a handler plugin, which must be its module's default export. To serve CLI commands or
 * instances of the plugin on other members, see `defineProtocol`.
 *
 * @example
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
  // The protocol's type is only needed to check what `setup` returns, so erase it.
  return definition as unknown as HandlerDefinition<Schema>;
}
