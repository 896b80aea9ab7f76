import { formatJson } from '../output/json.js';
import { CommandError, printFailure, printLine, printResult, showText } from '../output/output.js';
import type {
  Command,
  CommandContext,
  CommandDefinition,
  CommandEntry,
  CommandGroupDefinition,
  CommandWorld,
  Outcome,
  SharingContext,
  SharingDefinition,
} from './command-types.js';
import { FlagError, type FlagTable, ProgramFlagError, parseFlags } from './flags.js';
import { didYouMean, formatGroupHelp, formatHelp } from './help.js';

/** Makes a command from its declaration. Flags and arguments are checked before it runs. */
export function defineCommand<const T extends FlagTable>(
  definition: CommandDefinition<T>,
): Command {
  const { flags, argument, usage } = definition;

  const run = async (args: readonly string[], world: CommandWorld): Promise<number> => {
    try {
      const { values, given, rest } = parseFlags(flags, args, definition);
      const context = { ...world, flags: values, given, args: rest, usage };
      const problem = argumentProblem(definition, context) ?? definition.check?.(context);
      if (problem !== undefined) return printUsageError(context, problem);
      const outcome = await definition.run(context);
      if (typeof outcome === 'number') return outcome;
      printResult(context, outcome.text, outcome.json);
      if (outcome.note) printLine(world.io.stderr, outcome.note);
      return outcome.exitCode ?? 0;
    } catch (error) {
      if (error instanceof CommandError) return printFailure(world.io, 'Error', error.message);
      if (!(error instanceof FlagError)) throw error;
      const names = Object.keys(flags).map((name) => `-${name}`);
      const guess = didYouMean(error.unknown, names);
      const format = /^--?format[=\n]json$/m.test(args.join('\n')) ? 'json' : 'text';
      const context = { ...world, flags: { format }, usage };
      return printUsageError(context, error.message + guess);
    }
  };
  const passesOn = (args: readonly string[]) => {
    try {
      parseFlags(flags, args, definition);
      return false;
    } catch (error) {
      return error instanceof ProgramFlagError;
    }
  };
  return { flags, argument, passesOn, help: async () => formatHelp(definition, flags), run };
}

/** Makes a command that has the flags `common` besides its own. `run` prepares what the definition works with, and runs it. */
export function defineSharingCommand<T extends FlagTable, Common extends FlagTable>(
  definition: Omit<SharingDefinition<T, Common, unknown>, 'run'>,
  common: Common,
  run: (context: SharingContext<T, Common>) => Promise<Outcome>,
): Command {
  const flags: FlagTable = { ...definition.flags, ...common };
  return defineCommand({ ...definition, flags, run } as CommandDefinition<FlagTable>);
}

/**
 * Compares the arguments with those that the usage line names behind `[options]`: `name [payload]` or `address ...`.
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
 * Explains a wrong command line on stderr, and returns the exit code. Commands with an exit code of their own for this
 * answer with JSON if the script wants that.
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

/** What a row of a command table loads: a command, or its module, which exports it as `command`. */
type Loaded = Command | { readonly command: Command };

/** Makes a command table from rows: the name of a command, its line for the list of commands, and how to load it. */
export function commandTable(
  rows: Readonly<Record<string, readonly [synopsis: string, load: () => Promise<Loaded>]>>,
): readonly CommandEntry[] {
  return Object.entries(rows).map(([name, [synopsis, load]]) => ({
    name,
    synopsis,
    async load() {
      const loaded = await load();
      return 'command' in loaded ? loaded.command : loaded;
    },
  }));
}

/**
 * Makes one command of several, such as `tserf config check`. The rows are like those of the main command table.
 */
export function defineCommandGroup(group: CommandGroupDefinition): Command {
  const { name, commands, otherwise } = group;
  const find = (word: string | undefined) => commands.find((entry) => entry.name === word);

  return {
    flags: {},
    ...otherwise,
    commands,
    async help(args = []) {
      const entry = find(args.find((argument) => !argument.startsWith('-')));
      if (entry !== undefined) return (await entry.load()).help(args.slice(1));
      return formatGroupHelp(group, await otherwise?.help());
    },
    async run(args, parent) {
      const [word, ...rest] = args;
      const world = { ...parent, usageCode: group.usageCode ?? parent.usageCode };
      const entry = find(word);
      if (entry !== undefined) return (await entry.load()).run(rest, world);
      if (otherwise !== undefined) return otherwise.run(args, world);

      const names = commands.map((command) => command.name);
      const problem =
        word === undefined
          ? `"tserf ${name}" needs a command`
          : `unknown command "${name} ${word}"${didYouMean(word, names)}`;
      printLine(world.io.stderr, `${formatGroupHelp(group)}\n\nError: ${problem}`);
      return world.usageCode ?? 1;
    },
  };
}
