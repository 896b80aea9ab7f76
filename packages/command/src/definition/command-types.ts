import type { Connect } from '../connection/rpc-client.js';
import type { Io } from '../output/io.js';
import type { JsonValue } from '../output/json.js';
import type { FlagTable, FlagValues, GivenFlag, Syntax } from './flags.js';

/** An entry in a command table. The command's code is loaded only when it is invoked. */
export interface CommandEntry {
  readonly name: string;
  /** A one-line summary for the list of commands. */
  readonly summary: string;
  /** The heading under which `tserf --help` lists a top-level command. */
  readonly group?: string | undefined;
  load(): Promise<Command>;
}

/** The environment that the CLI, or a test, provides to a command. */
export interface CommandEnvironment {
  readonly io: Io;
  /** Overrides how the command connects to the agent, for tests. */
  readonly connect?: Connect | undefined;
  /** The directory of the `tserf` package that is running the command, if any. */
  readonly cliDir?: string | undefined;
  /** Exit code for an invalid command line. Default: 1. */
  readonly usageCode?: number | undefined;
  /** Whether Serf has the command too, so that errors go to stdout even with `-format=json`. */
  readonly isSerfCommand?: boolean | undefined;
}

/**
 * A command, or a group of commands such as `tserf config`. Create one with {@link defineCommand}
 * or {@link defineCommandGroup}.
 */
export interface Command {
  readonly flags: FlagTable;
  /** The source of the command's help. Absent for a group that only has subcommands. */
  readonly text?: CommandText;
  /** The description of a group. */
  readonly overview?: CommandText['description'];
  readonly argument?: ArgumentKind | undefined;
  /** The subcommands, if this is a group. */
  readonly commands?: readonly CommandEntry[];
  /**
   * Returns the help text. `args` is everything after the command's name; a group uses it to select
   * a subcommand.
   */
  help(args?: readonly string[]): Promise<string>;
  /**
   * Runs the command, or prints its help if requested. `args` is everything after the command's
   * name. Resolves to the exit code.
   */
  run(args: readonly string[], environment: CommandEnvironment): Promise<number>;
}

/** How shells complete an argument: as a member name, as a file, or from a list of words. */
export type ArgumentKind = 'node' | 'file' | readonly string[];

/** A command's help text. */
export interface CommandText {
  /**
   * The usage line without the leading `tserf `, such as `join [options] address ...`. The words
   * after `[options]` also determine how many arguments are accepted: `name` is required, `[name]`
   * is optional, and `...` allows more.
   */
  readonly usage: string;
  /** One or more paragraphs, which are wrapped automatically. */
  readonly description: string | readonly string[];
  /** Example command lines, each with an explanation. */
  readonly examples?: readonly (readonly [command: string, meaning: string])[];
}

/** The argument of {@link defineCommand}. */
export interface CommandDefinition<T extends FlagTable> extends CommandText, Syntax {
  readonly flags: T;
  readonly argument?: ArgumentKind;
  /**
   * Validates the flags and arguments before `run` is called. Returns an error message if they are
   * invalid.
   */
  check?(context: CommandContext<NoInfer<T>>): string | undefined;
  /**
   * Returns the error message for the first surplus argument, for example to suggest another
   * command.
   */
  explainExtra?(context: CommandContext<T>, argument: string): string;
  run(context: CommandContext<T>): Promise<Outcome>;
}

/** The value that a command's `run` resolves to: a result to print, or just an exit code. */
export type Outcome = Result | number;

/** A command's output, in both text and JSON form. */
export interface Result {
  /** Printed to stdout, except with `-format=json`. */
  readonly text?: string | undefined;
  /** Printed with `-format=json`. Use snake_case keys. */
  readonly json: JsonValue;
  /** Printed to stderr after the result, if not empty. */
  readonly note?: string | undefined;
  /** Default: 0. */
  readonly exitCode?: number;
}

/**
 * The definition of a command that shares the `Common` flags with other commands, and receives a
 * `Session`, such as a client.
 */
export interface SharedFlagsDefinition<T extends FlagTable, Common extends FlagTable, Session>
  extends Omit<CommandDefinition<FlagTable>, 'flags' | 'check' | 'run'> {
  /** Flags in addition to the common ones. */
  readonly flags?: T;
  check?(context: SharedFlagsContext<NoInfer<T>, Common>): string | undefined;
  run(context: SharedFlagsContext<T, Common>, session: Session): Promise<Outcome>;
}

export type SharedFlagsContext<T extends FlagTable, Common extends FlagTable> = CommandContext<T> &
  CommandContext<Common>;

/** The context passed to a command's `check` and `run`. */
export interface CommandContext<T extends FlagTable> extends CommandEnvironment {
  readonly connect: Connect;
  readonly flags: FlagValues<T>;
  /** The flags that were given, in command-line order. */
  readonly given: readonly GivenFlag[];
  /** The positional arguments. */
  readonly args: readonly string[];
  /** The usage line from the definition. */
  readonly usage: string;
}

/** The argument of {@link defineCommandGroup}. */
export interface CommandGroupDefinition {
  /** The group's name, such as `config` in `tserf config check`. */
  readonly name: string;
  /** One or more paragraphs, which are wrapped automatically. */
  readonly description: string | readonly string[];
  readonly commands: readonly CommandEntry[];
  /** Exit code for an invalid command line. Defaults to the parent's. */
  readonly usageCode?: number;
  /** The command to run if the first argument is not a subcommand, as in `tserf push FILE`. */
  readonly otherwise?: Command;
}
