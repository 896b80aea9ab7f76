import { connectToAgent } from '../connection/rpc-client.js';
import { formatJson } from '../output/json.js';
import { isCommandError, printFailure, printLine, showText } from '../output/output.js';
import type {
  Command,
  CommandContext,
  CommandDefinition,
  CommandEntry,
  CommandEnvironment,
  CommandGroupDefinition,
  Outcome,
  SharedFlagsContext,
  SharedFlagsDefinition,
} from './command-types.js';
import { FlagError, type FlagTable, ProgramFlagError, parseFlags } from './flags.js';
import { printResult } from './format.js';
import { didYouMean, formatGroupHelp, formatHelp, isHelpFlag } from './help.js';

/**
 * Defines a command. It generates its own help, and validates flags and arguments before calling
 * `run`.
 *
 * If `run` throws a `CommandError`, the message is printed and the exit code is 1. Any other error
 * is treated as a bug and propagates.
 *
 * @example
 * ```ts
 * import { defineCommand, formatFlag, text } from '@tserf/command';
 *
 * export const command = defineCommand({
 *   usage: 'greet [options] name',
 *   description: 'Greets someone.',
 *   flags: { with: text('WORD', 'The greeting.', 'Hello'), ...formatFlag },
 *   async run({ flags, args: [name = ''] }) {
 *     return { text: `${flags.with}, ${name}!`, json: { greeted: name } };
 *   },
 * });
 * ```
 */
export function defineCommand<const T extends FlagTable>(
  definition: CommandDefinition<T>,
): Command {
  const { flags, argument, usage } = definition;
  const help = async () => formatHelp(definition, flags);

  const run = async (args: readonly string[], environment: CommandEnvironment): Promise<number> => {
    if (asksForHelp(definition, args)) return printHelp(environment, await help());
    const format = /^--?format[=\n]json$/m.test(args.join('\n')) ? 'json' : 'text';
    const unparsed = { ...environment, flags: { format }, usage };
    try {
      const { values, given, rest } = parseFlags(flags, args, definition);
      const connect = environment.connect ?? connectToAgent;
      const context = { ...environment, connect, flags: values, given, args: rest, usage };
      const problem = argumentProblem(definition, context) ?? definition.check?.(context);
      if (problem !== undefined) return printUsageError(context, problem);
      const outcome = await definition.run(context);
      if (typeof outcome === 'number') return outcome;
      printResult(context, outcome.text, outcome.json);
      if (outcome.note) printLine(environment.io.stderr, outcome.note);
      return outcome.exitCode ?? 0;
    } catch (error) {
      if (isCommandError(error)) return printFailure(unparsed, 'Error', error.message);
      if (!(error instanceof FlagError)) throw error;
      const names = Object.keys(flags).map((name) => `-${name}`);
      const guess = didYouMean(error.unknown, names);
      return printUsageError(unparsed, error.message + guess);
    }
  };
  return { flags, text: definition, argument, help, run };
}

/**
 * Whether `args` contains a help flag meant for this command, rather than for an executable that it
 * runs.
 */
function asksForHelp<T extends FlagTable>(
  definition: CommandDefinition<T>,
  args: readonly string[],
): boolean {
  const at = helpFlagIndex(args);
  if (at < 0) return false;
  if (definition.startsProgram)
    return args.slice(0, at).filter((word) => !word.startsWith('-')).length < 2;
  if (definition.programAt === undefined) return true;
  try {
    parseFlags(definition.flags, args, definition);
    return true;
  } catch (error) {
    return !(error instanceof ProgramFlagError);
  }
}

/** Returns the position of the first help flag before any `--`, or -1. */
function helpFlagIndex(args: readonly string[]): number {
  const end = args.indexOf('--');
  return (end < 0 ? args : args.slice(0, end)).findIndex(isHelpFlag);
}

function printHelp({ io }: CommandEnvironment, help: string): number {
  printLine(io.stderr, help);
  return 0;
}

/**
 * Defines a command that accepts the `common` flags in addition to its own. This is the building
 * block for helpers like `defineAgentCommand`. `run` should open the session and pass it to
 * the definition's `run`.
 */
export function defineCommandWithSharedFlags<T extends FlagTable, Common extends FlagTable>(
  definition: Omit<SharedFlagsDefinition<T, Common, unknown>, 'run'>,
  common: Common,
  run: (context: SharedFlagsContext<T, Common>) => Promise<Outcome>,
): Command {
  const flags: FlagTable = { ...definition.flags, ...common };
  return defineCommand({ ...definition, flags, run } as CommandDefinition<FlagTable>);
}

/**
 * Checks the number of arguments against the part of the usage line after `[options]`, such as
 * `name [payload]` or `address ...`.
 */
function argumentProblem<T extends FlagTable>(
  { usage, explainExtra }: CommandDefinition<T>,
  context: CommandContext<T>,
): string | undefined {
  const { args } = context;
  const [, names = ''] = usage.split(/ \[options\] ?/);
  const required = names
    .replace(/ ?\[.*\]| \.\.\./g, '')
    .split(' ')
    .filter(Boolean);
  if (args.length < required.length) return `missing argument: ${required[args.length]}`;
  const extra = names.includes('...') ? undefined : args[names.split(' ').filter(Boolean).length];
  if (extra === undefined) return undefined;
  return explainExtra?.(context, extra) ?? `unexpected argument "${extra}"`;
}

/**
 * Prints a usage error to stderr and returns the exit code. With `-format=json`, commands that have
 * their own `usageCode` print JSON to stdout instead.
 */
function printUsageError({ io, flags, usage, usageCode }: UsageContext, message: string): number {
  if (usageCode !== undefined && flags['format'] === 'json') {
    const error = { code: 'INVALID', message, hint: `usage: tserf ${usage}` };
    printLine(io.stdout, formatJson({ ok: false, error }));
  } else {
    const help = `Usage: tserf ${usage}\nAdd -h to see the options and examples.`;
    printLine(io.stderr, `${showText(message)}\n\n${help}`);
  }
  return usageCode ?? 1;
}

type UsageContext = Pick<CommandContext<FlagTable>, 'io' | 'usage' | 'usageCode'> & {
  readonly flags: Readonly<Record<string, unknown>>;
};

/** A command, or a module that exports it as `command`. */
type Loaded = Command | { readonly command: Command };

/**
 * Builds a group's list of subcommands from an object that maps each name to a summary and a loader
 * function.
 */
export function commandTable(
  rows: Readonly<Record<string, readonly [summary: string, load: () => Promise<Loaded>]>>,
): readonly CommandEntry[] {
  return Object.entries(rows).map(([name, [summary, load]]) => ({
    name,
    summary,
    async load() {
      const loaded = await load();
      return 'command' in loaded ? loaded.command : loaded;
    },
  }));
}

/**
 * Defines a command with subcommands, such as `tserf config check`. Only the invoked subcommand is
 * loaded.
 *
 * @example
 * ```ts
 * export const command = defineCommandGroup({
 *   name: 'backup',
 *   description: 'Backs up volumes.',
 *   commands: commandTable({ list: ['Lists backups', () => import('./list.js')] }),
 * });
 * ```
 */
export function defineCommandGroup(group: CommandGroupDefinition): Command {
  const { name, commands, otherwise } = group;
  const find = (word: string | undefined) => commands.find((entry) => entry.name === word);
  const help = async (args: readonly string[] = []) => {
    const entry = find(args.find((argument) => !argument.startsWith('-')));
    if (entry !== undefined) return (await entry.load()).help(args.slice(1));
    return formatGroupHelp(group, await otherwise?.help());
  };

  return {
    flags: {},
    ...otherwise,
    overview: group.description,
    commands,
    help,
    async run(args, parent) {
      const [word, ...rest] = args;
      const environment = { ...parent, usageCode: group.usageCode ?? parent.usageCode };
      const entry = find(word);
      if (entry !== undefined) return (await entry.load()).run(rest, environment);
      if (helpFlagIndex(args) >= 0) return printHelp(environment, await help(args));
      if (otherwise !== undefined) return otherwise.run(args, environment);

      const names = commands.map((command) => command.name);
      const problem =
        word === undefined
          ? `"tserf ${name}" needs a command`
          : `unknown command "${name} ${word}"${didYouMean(word, names)}`;
      printLine(environment.io.stderr, `${formatGroupHelp(group)}\n\nError: ${problem}`);
      return environment.usageCode ?? 1;
    },
  };
}
