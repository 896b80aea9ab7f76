import type { CommandEntry, Io } from '@tserf/command';
import {
  type Connect,
  connectToAgent,
  didYouMean,
  formatCommandList,
  printLine,
} from '@tserf/command';
import { commands } from './commands.js';

/** Exit code for a missing or unknown command. */
const NO_COMMAND = 127;

const HELP_FLAGS: ReadonlySet<string> = new Set(['-h', '-help', '--help']);
/** Serf looks for these first, anywhere in the command line, even after `--` (protocol/command-line §2). */
const VERSION_FLAGS: ReadonlySet<string> = new Set(['-v', '--version']);
/** Serf does not have these commands. In them, version flags have other meanings. */
const OWN_GROUPS: ReadonlySet<string> = new Set(['aws', 'docker', 'exec']);

export interface MainOptions {
  /** The command table. */
  readonly commands?: readonly CommandEntry[];
  /** How commands reach an agent. */
  readonly connect?: Connect;
}

/** Runs one command line (without interpreter and script) and returns its exit code. */
export async function main(
  argv: readonly string[],
  io: Io,
  options: MainOptions = {},
): Promise<number> {
  const table = options.commands ?? commands;
  const line = splitCommandLine(argv);
  const entry = table.find(({ name }) => name === line.name);
  if (entry === undefined) return explainCommands(table, line, io);

  const command = await entry.load();
  const world = { io, connect: options.connect ?? connectToAgent, commands: table };
  const isPlain = !line.hasFlagsBefore && argv[0] !== 'help';
  if (isPlain && command.passesOn?.(line.args)) return command.run(line.args, world);
  if (line.wantsHelp) {
    printLine(io.stderr, await command.help(line.args));
    return 0;
  }
  if (line.hasFlagsBefore) {
    printLine(io.stderr, `Options go after the command: tserf ${line.name} [options]`);
    return 1;
  }
  return command.run(line.args, world);
}

/** Answers a command line without a known command, with Serf's list of commands and the reason. */
async function explainCommands(
  table: readonly CommandEntry[],
  { name, wantsHelp }: CommandLine,
  { stderr }: Io,
): Promise<number> {
  if (name === undefined || name === 'help') {
    stderr.write(formatCommandList(table));
    printLine(stderr, NEXT_STEPS);
    return wantsHelp ? 0 : NO_COMMAND;
  }
  const names = table.map((entry) => entry.name);
  const guess = didYouMean(name, names);
  if (guess === '') stderr.write(formatCommandList(table));
  printLine(stderr, `Unknown command ${JSON.stringify(name)}${guess}`);
  return NO_COMMAND;
}

const NEXT_STEPS =
  '"tserf <command> -h" explains a command. "tserf dev" starts a cluster to try them on.';

interface CommandLine {
  readonly name: string | undefined;
  readonly args: readonly string[];
  readonly wantsHelp: boolean;
  readonly hasFlagsBefore: boolean;
}

function splitCommandLine(argv: readonly string[]): CommandLine {
  const own = withoutProgram(argv);
  const end = own.indexOf('--');
  const beforeEnd = end < 0 ? own : own.slice(0, end);
  const wantsHelp = beforeEnd.some((argument) => HELP_FLAGS.has(argument));
  if (!OWN_GROUPS.has(argv[0] ?? '') && argv.some((argument) => VERSION_FLAGS.has(argument)))
    return { name: 'version', args: [], wantsHelp, hasFlagsBefore: false };
  // Serf skips an empty argument.
  const at = beforeEnd.findIndex((argument) => argument !== '' && !argument.startsWith('-'));
  if (at < 0) return { name: undefined, args: [], wantsHelp, hasFlagsBefore: false };
  // `tserf help members` is `tserf members -h`.
  if (argv[at] === 'help' && at + 1 < beforeEnd.length)
    return { ...splitCommandLine(argv.slice(at + 1)), wantsHelp: true };
  const hasFlagsBefore = beforeEnd.slice(0, at).some((argument) => argument !== '');
  return { name: argv[at], args: argv.slice(at + 1), wantsHelp, hasFlagsBefore };
}

/** In `tserf aws ssh web df -h`, the last flag is for `df`. */
function withoutProgram(argv: readonly string[]): readonly string[] {
  if (argv.slice(0, 2).join(' ') !== 'aws ssh') return argv;
  const isWord = (argument: string, at: number) => at > 1 && !argument.startsWith('-');
  // The first word is the instance, or the value of a flag.
  const first = argv.findIndex(isWord);
  const second = argv.findIndex((argument, at) => at > first && isWord(argument, at));
  return second < 0 ? argv : argv.slice(0, second);
}
