import type { AgentContext, FlagTable, JsonValue, RpcClient } from '@tserf/command';
import type { ArgumentKind, CommandEntry, CommandText } from '@tserf/command/experimental';
import type { ProgressBar } from '@tserf/command/terminal';
import type { ManifestLimits } from '../manifest/manifest.js';
import type { Content } from '../protocol/kind.js';
import type { Progress } from '../protocol/progress.js';
import type { Status } from '../protocol/status.js';
import type { FileSet } from '../source/file-set.js';
import type { updateFlags } from './flags.js';

/** The parsed command line, with the kind's own flags plus those common to all rollouts. */
export type UpdateContext<Flags extends FlagTable> = AgentContext<Flags> &
  AgentContext<typeof updateFlags>;

/** Describes the version to roll out. All fields are optional. */
export interface Update<C extends Content = Content> {
  /** The version's name, up to 64 characters. Default: the second argument. */
  readonly version?: string;
  /** The spec's content, excluding `manifest`. Default: `{}`. */
  readonly content?: Omit<C, 'manifest'>;
  /**
   * Files to distribute to the targets. Any that the agent lacks are uploaded, and
   * `content.manifest` is set to identify them. The plugin must declare `files`.
   */
  readonly files?: FileSet | undefined;
  /** Sets the spec's field of this name, which asks `prepare` to reuse no earlier work. */
  readonly ignoresCache?: boolean;
  /**
   * Parameters for the plugin's `admit` and `resolveContent` hooks. The parameters are neither
   * signed nor stored.
   */
  readonly params?: Readonly<Record<string, unknown>>;
  /**
   * Returns the content to sign, for plugins with `resolveContent`. `offered` comes from the agent,
   * which is not trusted, so copy only the fields that are safe to take from it. Return undefined
   * to sign `offered` unchanged, in which case targets accept it only if an operator has previously
   * signed the same content.
   */
  signedContent?(offered: Content): Content | undefined;
}

/** The session passed to a definition's `update` callback. */
export interface UpdateSession {
  readonly client: RpcClient;
  readonly resource: string;
  /**
   * The action name that the spec will be signed with. Undefined if the spec will not be signed.
   */
  readonly signedAction: string | undefined;
  /** The agent's limits on uploaded files. Pass them to `readDirectory` or `FileSet`. */
  readonly limits: ManifestLimits;
  /** A progress bar for slow work. It is cleared when `update` returns. */
  readonly progress: ProgressBar;
}

/** What a kind adds to a node's entry in the output of `status`. */
export interface NodeDetails {
  /** Shown below the node's row. */
  readonly lines: readonly string[];
  /** Added to the node's object. */
  readonly json: { readonly [key: string]: JsonValue };
}

/** Looks up the details of a resource on a node. */
export type StatusDetails = (resource: string, node: string) => NodeDetails;

/**
 * Customizes the command of a rollout kind. All fields are optional. The default is `tserf COMMAND
 * RESOURCE VERSION` with empty content.
 */
export interface RolloutCommandDefinition<Flags extends FlagTable, C extends Content>
  extends Partial<Omit<CommandText, 'usage'>> {
  /** The arguments in the usage line. Default: `NOUN version`. */
  readonly arguments?: string;
  /** How shells complete the arguments. */
  readonly argument?: ArgumentKind;
  /** Flags in addition to those common to all rollouts, such as `-to` and `-batch`. */
  readonly flags?: Flags;
  /** Adds `-migrate-on`. Set it if the kind's resources may have a `migrate` step. */
  readonly canMigrate?: boolean;
  /** Adds `-start` to updates and rollbacks. Set it if the kind has commands to stop and start. */
  readonly canStop?: boolean;
  /**
   * Lets `rollback RESOURCE VERSION` go back to before the first rollout. No operator has signed that
   * state, so the command rolls out this content as an update, and the plugin restores what each node
   * had. The `description` continues "To restore".
   */
  readonly original?: {
    readonly version: string;
    readonly content: C;
    readonly description: string;
  };
  /** A sample resource name for the examples in the subcommands' help. */
  readonly exampleResource?: string;
  /** The prefix for error messages. Default: `Error starting the rollout`. */
  readonly failure?: string;
  /**
   * Additional actions, besides the kind's own, that the plugin's `action` hook may require. The
   * command refuses to sign for any other action.
   */
  readonly otherActions?: readonly string[];
  /**
   * Subcommands in addition to `rollback`, `status`, `promote`, `cancel`, `unlock` and `forget`.
   */
  readonly commands?: readonly CommandEntry[];
  /**
   * Validates the command line before the agent is contacted. Returns an error message if it is
   * invalid.
   */
  check?(context: UpdateContext<NoInfer<Flags>>): string | undefined;
  /**
   * Whether the command line leaves out some targets on purpose, so that rejections don't count
   * toward `-max-failures`. The result is still `incomplete`.
   */
  allowsRejections?(context: UpdateContext<NoInfer<Flags>>): boolean;
  /**
   * Returns a warning for a resource that the nodes don't simply keep when it is forgotten. The user
   * then has to confirm.
   */
  forgetWarning?(resource: string): string | undefined;
  /** Adds to the output of `status`. The `description` is a paragraph for its help. */
  readonly statusDetails?: {
    readonly description: string;
    ask(status: Status, client: RpcClient): Promise<StatusDetails>;
  };
  /** Returns the resource's name. Default: the first argument. */
  resource?(context: UpdateContext<Flags>): string | Promise<string>;
  /**
   * Builds the update, once a signing key has been found. Throw a `CommandError` to abort with a
   * message.
   */
  update?(context: UpdateContext<Flags>, session: UpdateSession): Update<C> | Promise<Update<C>>;
  /**
   * Adjusts the result of a finished rollout or rollback before it is printed. The command exits
   * with 0 only if `end.result` is `succeeded`.
   */
  review?(progress: Progress, client: RpcClient): Promise<Progress>;
}
