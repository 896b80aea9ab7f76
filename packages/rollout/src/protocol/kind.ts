import type { Schema } from '@tserf/agent/experimental';
import { defineProtocol, type Protocol } from '@tserf/agent/plugin';
import { type Auxiliaries, ownerOf } from './auxiliary.js';
import { rolloutQueries } from './messages.js';
import { rolloutRequests } from './requests.js';

/** Agents list this trait in the handler record of every rollout plugin. */
export const rolloutTrait = 'rollout';

/**
 * Returns the requests and queries common to all rollout plugins, addressed to the plugin with this
 * name.
 */
export function rolloutProtocol(plugin: string): RolloutProtocol {
  // The cast keeps the literal permissions, which `defineProtocol` widens.
  return defineProtocol({
    plugin,
    traits: [rolloutTrait],
    requests: rolloutRequests,
    queries: rolloutQueries,
  }) as RolloutProtocol;
}

/** The requests and queries common to all rollout plugins. */
export type RolloutProtocol = Protocol<typeof rolloutRequests, typeof rolloutQueries>;

/**
 * The content of a version, as JSON. It is part of the signed spec, so keep it to a few kilobytes
 * and put the rest in files; see `manifestOf`.
 */
export type Content = Readonly<Record<string, unknown>>;

/**
 * A rollout kind, shared by its plugin and its command. Create one with {@link defineRolloutKind}.
 */
export interface RolloutKind<C extends Content = Content> {
  readonly plugin: string;
  readonly command: string;
  readonly noun: string;
  readonly canRestart: boolean;
  readonly logsCommand: string | undefined;
  readonly action: string;
  readonly content: Schema<C, unknown> | undefined;
  readonly auxiliaries: Auxiliaries | undefined;
  readonly protocol: RolloutProtocol;
}

/** The argument of {@link defineRolloutKind}. */
export interface RolloutKindDefinition<C extends Content> {
  /** The plugin's name. Clients need the `plugin:NAME` permission to start a rollout. */
  readonly plugin: string;
  /**
   * The command's name, as in `tserf COMMAND`. Results are announced as the events
   * `COMMAND-succeeded` and `COMMAND-failed`. Defaults to `plugin`.
   */
  readonly command?: string;
  /** The word for one resource in the help and the dashboard, such as `app` or `flag`. */
  readonly noun: string;
  /**
   * Adds the `restart` subcommand, which reactivates and restarts each node's installed version.
   */
  readonly canRestart?: boolean;
  /**
   * The command that prints a resource's output, as in `tserf LOGS_COMMAND RESOURCE -to name=NODE`.
   * If set, the dashboard suggests this command.
   */
  readonly logsCommand?: string;
  /**
   * The action in the required role, `ACTION.RESOURCE@tserf`. Lowercase letters and dashes.
   * Defaults to `command`.
   */
  readonly action?: string;
  /**
   * Validates a spec's content, on the coordinator and again on each target. Resources receive the
   * content exactly as signed, without defaults or transforms applied. If omitted, any object is
   * accepted.
   */
  readonly content?: Schema<C, unknown>;
  /**
   * Treats each resource named `OWNER/NAME` as an auxiliary of `OWNER`. By default, slashes have no
   * special meaning.
   */
  readonly auxiliaries?: Auxiliaries;
}

/**
 * These actions grant unrelated permissions, so a kind must not use any of them as its default
 * action.
 */
const reservedActions = ['admin', 'event', 'query'];

/**
 * Declares a rollout kind. Pass the result to `defineRolloutPlugin` and `defineRolloutCommand`.
 *
 * @throws {TypeError} If the plugin name or the action is invalid.
 * @example
 * ```ts
 * export const kind = defineRolloutKind({
 *   plugin: 'flags',
 *   command: 'flag',
 *   noun: 'flag',
 *   content: z.object({ percent: z.int().min(0).max(100) }),
 * });
 * ```
 */
export function defineRolloutKind<C extends Content = Content>(
  definition: RolloutKindDefinition<C>,
): RolloutKind<C> {
  const { plugin, noun, content, auxiliaries, command = plugin, action = command } = definition;
  for (const each of [action, auxiliaries?.command ?? action])
    if (!/^[a-z-]+$/.test(each) || reservedActions.includes(each))
      throw new TypeError(
        `invalid action '${each}': set 'action' to lowercase letters and dashes, other than ${reservedActions.join(', ')}`,
      );
  return {
    plugin,
    command,
    noun,
    canRestart: definition.canRestart ?? false,
    logsCommand: definition.logsCommand,
    action,
    content,
    auxiliaries,
    protocol: rolloutProtocol(plugin),
  };
}

/**
 * Returns the action that a resource's commands are signed for, unless the plugin's `action`
 * overrides it.
 */
export function actionFor(kind: RolloutKind, resource: string): string {
  const isAuxiliary = ownerOf(kind, resource) !== undefined;
  return (isAuxiliary && kind.auxiliaries?.command) || kind.action;
}
