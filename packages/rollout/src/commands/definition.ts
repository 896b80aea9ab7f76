import type {
  AgentContext,
  ArgumentKind,
  CommandEntry,
  CommandText,
  FlagTable,
  RpcClient,
} from '@tserf/command';
import type { ProgressBar } from '@tserf/command/terminal';
import type { ManifestLimits } from '../manifest/manifest.js';
import type { Content } from '../protocol/kind.js';
import type { Progress } from '../protocol/progress.js';
import type { FileSet } from '../source/file-set.js';
import type { updateFlags } from './flags.js';

/** The parsed command line: the kind's own flags, plus those that all rollouts have. */
export type UpdateContext<Flags extends FlagTable> = AgentContext<Flags> &
  AgentContext<typeof updateFlags>;

/** What the user wants to roll out. All fields are optional. */
export interface Update<C extends Content = Content> {
  /** Up to 64 characters. Default: the second argument. */
  readonly version?: string;
  /** The content of the spec, without `manifest`. Default: `{}`. */
  readonly content?: Omit<C, 'manifest'>;
  /** Files for the targets. Those that the agent lacks are uploaded, and `content.manifest` identifies them. The plugin must declare `files`. */
  readonly files?: FileSet | undefined;
  /** For the plugin's `admit` and `resolveContent`. They are neither signed nor stored. */
  readonly params?: Readonly<Record<string, unknown>>;
  /**
   * For plugins with `resolveContent`: returns the content to sign. `offered` comes from the agent, which is not trusted, so copy only
   * harmless parts of it. Return undefined to sign it as it is; targets then accept it only if an operator has signed the same content
   * before.
   */
  signedContent?(offered: Content): Content | undefined;
}

export interface UpdateSession {
  readonly client: RpcClient;
  readonly resource: string;
  /** The action that will be signed. Undefined if the spec will not be signed. */
  readonly signedAction: string | undefined;
  /** How many files the agent accepts. Pass it to `readDirectory` or `FileSet`. */
  readonly limits: ManifestLimits;
  /** For work that takes a while. It is erased when `update` returns. */
  readonly progress: ProgressBar;
}

/** Everything is optional. The default is `tserf COMMAND RESOURCE VERSION` with empty content. */
export interface RolloutCommandDefinition<Flags extends FlagTable, C extends Content>
  extends Partial<Omit<CommandText, 'usage'>> {
  /** The arguments in the usage line. Default: `NOUN version`. */
  readonly arguments?: string;
  /** What shells complete as an argument. */
  readonly argument?: ArgumentKind;
  /** In addition to the flags that all rollouts have, such as `-to` and `-batch`. */
  readonly flags?: Flags;
  /** The name of a resource, for the examples in the help of the subcommands. */
  readonly exampleResource?: string;
  /** Precedes the reason when the command fails. Default: `Error starting the rollout`. */
  readonly failure?: string;
  /** The actions that the plugin's `action` may ask for, besides that of the kind. The command signs no others. */
  readonly otherActions?: readonly string[];
  /** Subcommands in addition to `rollback`, `status`, `promote`, `cancel`, `unlock` and `forget`. */
  readonly commands?: readonly CommandEntry[];
  /** Returns what is wrong with the command line, if anything. Runs before the agent is contacted. */
  check?(context: UpdateContext<NoInfer<Flags>>): string | undefined;
  /** The name of the resource. Default: the first argument. */
  resource?(context: UpdateContext<Flags>): string | Promise<string>;
  /** Builds the update. Runs after a signing key was found. Throw a `CommandError` to stop with a message. */
  update?(context: UpdateContext<Flags>, session: UpdateSession): Update<C> | Promise<Update<C>>;
  /** Amends a finished rollout or rollback before it is printed. A node that is `rejected` or `unreachable` makes the command exit with 1. */
  review?(progress: Progress, client: RpcClient): Promise<Progress>;
}
