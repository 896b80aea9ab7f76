import { realpathSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { type Command, type Io, printLine, showText } from '@tserf/command';
import {
  type CommandEntry,
  type Connect,
  didYouMean,
  isHelpFlag,
} from '@tserf/command/experimental';
import { Catalog } from '../discovery/catalog.js';
import { LoadError } from '../discovery/load.js';
import { formatCommandGroups } from './command-groups.js';
import { ownCommands } from './commands.js';

/** Exit code for a missing or unknown command. */
const NO_COMMAND = 127;

/**
 * Serf looks for these first, anywhere in the command line, even after `--` (protocol/command-line
 * §2).
 */
const VERSION_FLAGS: ReadonlySet<string> = new Set(['-v', '--version']);

const serfCommands: ReadonlySet<string> = new Set(
  'agent event force-leave info join keygen keys leave members monitor query reachability rtt tags version'.split(
    ' ',
  ),
);

const NEXT_STEPS =
  'Run "tserf <command> -h" for help on a command, or "tserf dev" to start a test cluster.';

/** The relative path is the same from `src/main` and from `dist/bundle`. */
const cliDir = realpathSync(fileURLToPath(new URL('../..', import.meta.url)));

export interface MainOptions {
  /** Overrides how commands connect to the agent. Intended for tests. */
  readonly connect?: Connect;
}

/**
 * Runs a `tserf` command line.
 *
 * @param argv The arguments, without the interpreter and script path.
 * @param io The streams, environment and signals that the command uses.
 * @returns The exit code: 0 on success, 127 for a missing or unknown command, and otherwise the
 *   command's own, usually 1. Rejects only on unexpected errors.
 * @example
 * ```ts
 * import type { Io } from '@tserf/command';
 * import { main } from 'tserf';
 *
 * export function printWebServers(io: Io): Promise<number> {
 *   return main(['members', '-tag', 'role=web'], io);
 * }
 * ```
 */
export async function main(
  argv: readonly string[],
  io: Io,
  options: MainOptions = {},
): Promise<number> {
  const catalog = createCatalog();
  const line = splitCommandLine(asksForVersion(argv, catalog) ? versionLine(argv) : argv);
  const entry = line.name === undefined ? undefined : catalog.find(line.name);
  if (entry === undefined) return explainCommands(catalog, line, io);

  let command: Command;
  try {
    command = await entry.load();
  } catch (error) {
    if (!(error instanceof LoadError)) throw error;
    printLine(io.stderr, `Error: ${showText(error.message)}`);
    printLine(io.stderr, `What to do: ${showText(error.remedy)}`);
    return 1;
  }
  if (line.wantsHelp) {
    printLine(io.stderr, await command.help(line.args));
    return 0;
  }
  if (line.hasFlagsBefore) {
    printLine(io.stderr, `Options go after the command: tserf ${line.name} [options]`);
    return 1;
  }
  return command.run(line.args, {
    io,
    connect: options.connect,
    cliDir,
    isSerfCommand: serfCommands.has(entry.name),
  });
}

/**
 * Lists all commands of this installation, including those added by installed packages, without
 * loading any of them.
 */
export function listCommands(): readonly CommandEntry[] {
  return createCatalog().list().commands;
}

function createCatalog(): Catalog {
  const catalog: Catalog = new Catalog(
    cliDir,
    ownCommands(() => catalog),
  );
  return catalog;
}

/**
 * Commands from other packages get their full command line, because `-v` may be their own flag or
 * belong to a program they run.
 */
function asksForVersion(argv: readonly string[], catalog: Catalog): boolean {
  const [first = ''] = argv;
  return argv.some((argument) => VERSION_FLAGS.has(argument)) && !catalog.isFromPackage(first);
}

function versionLine(argv: readonly string[]): readonly string[] {
  return ['version', ...beforeDoubleDash(argv).filter(isHelpFlag)];
}

/** Prints the list of commands if none was given, and a single line for an unknown one. */
function explainCommands(
  catalog: Catalog,
  { name, wantsHelp }: CommandLine,
  { stderr }: Io,
): number {
  const { commands, problems } = catalog.list();
  const list = `Usage: tserf [--version] [--help] <command> [<args>]\n\n${formatCommandGroups(commands)}`;
  const warnings = problems.map((problem) => `Warning: ${showText(problem)}\n`).join('');
  if (name === undefined || name === 'help') {
    printLine(stderr, list + warnings + NEXT_STEPS);
    return wantsHelp ? 0 : NO_COMMAND;
  }
  const names = commands.map((entry) => entry.name);
  const meant = catalog.parentsOf(name).map((parent) => `"tserf ${parent} ${name}"`);
  const guess =
    meant.length > 0
      ? `. Did you mean ${meant.join(' or ')}?`
      : didYouMean(name, names) || '. Run "tserf -h" to list the commands.';
  printLine(stderr, `${warnings}Unknown command ${JSON.stringify(name)}${guess}`);
  return NO_COMMAND;
}

interface CommandLine {
  readonly name: string | undefined;
  readonly args: readonly string[];
  /** False when the line starts with a command, which then interprets help flags itself. */
  readonly wantsHelp: boolean;
  readonly hasFlagsBefore: boolean;
}

function splitCommandLine(argv: readonly string[]): CommandLine {
  const own = beforeDoubleDash(argv);
  const hasHelpFlag = own.some(isHelpFlag);
  // Serf skips an empty argument.
  const at = own.findIndex((argument) => argument !== '' && !argument.startsWith('-'));
  if (at < 0) return { name: undefined, args: [], wantsHelp: hasHelpFlag, hasFlagsBefore: false };
  const name = own[at];
  const args = argv.slice(at + 1);
  // `tserf help members` is `tserf members -h`.
  if (name === 'help' && at + 1 < own.length) return { ...splitCommandLine(args), wantsHelp: true };
  const hasFlagsBefore = own.slice(0, at).some((argument) => argument !== '');
  return { name, args, wantsHelp: hasHelpFlag && hasFlagsBefore, hasFlagsBefore };
}

function beforeDoubleDash(argv: readonly string[]): readonly string[] {
  const end = argv.indexOf('--');
  return end < 0 ? argv : argv.slice(0, end);
}
