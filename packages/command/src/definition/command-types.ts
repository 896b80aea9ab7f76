import type { Connect } from '../connection/rpc-client.js';
import type { Io } from '../output/io.js';
import type { JsonValue } from '../output/json.js';
import type { FlagTable, FlagValues, GivenFlag, Syntax } from './flags.js';

/** A row of a command table. The command's code is loaded when the command is called. */
export interface CommandEntry {
  readonly name: string;
  /** One line for the list of commands. */
  readonly summary: string;
  /** The heading under which `tserf --help` lists a top-level command. */
  readonly group?: string | undefined;
  load(): Promise<Command>;
}

/** What a command gets from the program that runs it. */
export interface CommandEnvironment {
  readonly io: Io;
  /** Replaces the connection to the agent, in tests. */
  readonly connect?: Connect | undefined;
  /** The directory of the `tserf` package that runs the command, if one does. */
  readonly cliDir?: string | undefined;
  /** Exit code for an invalid command line. Default: 1. */
  readonly usageCode?: number | undefined;
}

/** A command, or a group of commands such as `tserf config`. `defineCommand` and `defineCommandGroup` create them. */
export interface Command {
  readonly flags: FlagTable;
  /** The source of its help. A group that only has subcommands has none. */
  readonly text?: CommandText;
  /** The description of a group. */
  readonly overview?: CommandText['description'];
  readonly argument?: ArgumentKind | undefined;
  /** The commands of a group. */
  readonly commands?: readonly CommandEntry[];
  /** `args` is everything after the command's name; a group finds the command to explain there. */
  help(args?: readonly string[]): Promise<string>;
  /** Runs on `args`, everything after the command's name, or prints the help if they ask for it. Returns the exit code. */
  run(args: readonly string[], environment: CommandEnvironment): Promise<number>;
}

/** What shells complete as an argument: the name of a member, a file, or one of several words. */
export type ArgumentKind = 'node' | 'file' | readonly string[];

/** The texts of a command's help. */
export interface CommandText {
  /**
   * What follows `tserf `: `join [options] address ...`. The words after `[options]` also say how many arguments the command
   * takes: `name`, `[name]` if it may be missing, and `...` if there may be more.
   */
  readonly usage: string;
  /** A paragraph, or several; the help wraps them. */
  readonly description: string | readonly string[];
  /** Command lines, each with its meaning. */
  readonly examples?: readonly (readonly [command: string, meaning: string])[];
}

export interface CommandDefinition<T extends FlagTable> extends CommandText, Syntax {
  readonly flags: T;
  readonly argument?: ArgumentKind;
  /** Says what is wrong with the flags and arguments, if anything. Called before `run`. */
  check?(context: CommandContext<NoInfer<T>>): string | undefined;
  /** Explains the first argument that is too many, for example with the command that was probably meant. */
  explainExtra?(context: CommandContext<T>, argument: string): string;
  run(context: CommandContext<T>): Promise<Outcome>;
}

/** How a command finishes: with a result to print, or only with its exit code. */
export type Outcome = Result | number;

export interface Result {
  /** Printed on stdout, unless the command has `-format=json`. */
  readonly text?: string | undefined;
  /** Printed with `-format=json`. Use snake_case keys. */
  readonly json: JsonValue;
  /** Printed on stderr after the result, unless it is empty. */
  readonly note?: string | undefined;
  /** Default: 0. */
  readonly exitCode?: number;
}

/** The definition of a command that shares the flags `Common` with others, and gets a `Session`, such as a client, to work with. */
export interface SharedFlagsDefinition<T extends FlagTable, Common extends FlagTable, Session>
  extends Omit<CommandDefinition<FlagTable>, 'flags' | 'check' | 'run'> {
  /** Besides the common ones. */
  readonly flags?: T;
  check?(context: SharedFlagsContext<NoInfer<T>, Common>): string | undefined;
  run(context: SharedFlagsContext<T, Common>, session: Session): Promise<Outcome>;
}

export type SharedFlagsContext<T extends FlagTable, Common extends FlagTable> = CommandContext<T> &
  CommandContext<Common>;

/** What a command works with when it runs. */
export interface CommandContext<T extends FlagTable> extends CommandEnvironment {
  readonly connect: Connect;
  readonly flags: FlagValues<T>;
  /** The flags in the order of the command line. */
  readonly given: readonly GivenFlag[];
  /** The arguments that are not flags. */
  readonly args: readonly string[];
  /** As in the definition. */
  readonly usage: string;
}

export interface CommandGroupDefinition {
  /** The first word of all its commands. */
  readonly name: string;
  /** A paragraph, or several; the help wraps them. */
  readonly description: string | readonly string[];
  readonly commands: readonly CommandEntry[];
  /** As in `CommandEnvironment`. */
  readonly usageCode?: number;
  /** The command for any other first word: in `tserf push FILE`, it is a file. */
  readonly otherwise?: Command;
}
