import { defineProtocol, type Protocol, type Schema } from '@tserf/agent/plugin';
import { type Auxiliaries, ownerOf } from './auxiliary.js';
import { rolloutQueries } from './messages.js';
import { rolloutRequests } from './requests.js';

/** Agents list this trait in the handler record of every rollout plugin. */
export const rolloutTrait = 'rollout';

/** The requests and queries that every rollout plugin has, addressed to the plugin with this name. */
export function rolloutProtocol(plugin: string): RolloutProtocol {
  // The cast keeps the literal permissions, which `defineProtocol` widens.
  return defineProtocol({
    plugin,
    traits: [rolloutTrait],
    requests: rolloutRequests,
    queries: rolloutQueries,
  }) as RolloutProtocol;
}

export type RolloutProtocol = Protocol<typeof rolloutRequests, typeof rolloutQueries>;

/** What a version consists of, as JSON. It is part of the signed spec, so keep it to a few kilobytes and put the rest into files: see `manifestOf`. */
export type Content = Readonly<Record<string, unknown>>;

/** A kind of rollout, shared by its plugin and its command. */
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

export interface RolloutKindDefinition<C extends Content> {
  /** The name of the plugin. Clients need the permission `plugin:NAME` to start a rollout. */
  readonly plugin: string;
  /** The command is `tserf COMMAND`, and the cluster gets the events `COMMAND-succeeded` and `COMMAND-failed`. Default: `plugin`. */
  readonly command?: string;
  /** What one resource is called in the help and in the dashboard, such as `app` or `flag`. */
  readonly noun: string;
  /** Adds the subcommand `restart`, which activates and starts the version that each node has once more. */
  readonly canRestart?: boolean;
  /** If `tserf LOGS_COMMAND RESOURCE -to name=NODE` prints the output of a resource, the dashboard suggests it. */
  readonly logsCommand?: string;
  /** Operators need the role `ACTION.RESOURCE@tserf`. Lowercase letters and dashes. Default: `command`. */
  readonly action?: string;
  /**
   * Validates the content of a spec, on the coordinator and again on each target. Resources get the content as it was signed: defaults and
   * transforms are not applied. Without a schema, any object is accepted.
   */
  readonly content?: Schema<C, unknown>;
  /** Makes each resource named `OWNER/NAME` an auxiliary one of `OWNER`. Default: a slash means nothing. */
  readonly auxiliaries?: Auxiliaries;
}

/** These actions grant something else, so a kind must not sign with them by default. */
const reservedActions = ['admin', 'event', 'query'];

/**
 * Declares a kind of rollout. Pass the result to `defineRolloutPlugin` and to `defineRolloutCommand`.
 *
 * @throws {TypeError} For an invalid plugin name or action.
 * @example
 * export const kind = defineRolloutKind({
 *   plugin: 'flags',
 *   command: 'flag',
 *   noun: 'flag',
 *   content: z.object({ percent: z.int().min(0).max(100) }),
 * });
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

/** What the commands for a resource are signed for, unless the plugin's `action` says otherwise. */
export function actionFor(kind: RolloutKind, resource: string): string {
  const isAuxiliary = ownerOf(kind, resource) !== undefined;
  return (isAuxiliary && kind.auxiliaries?.command) || kind.action;
}
