import { type CommandOutput, recordIo, type TerminalOptions } from '@tserf/command/testing';
import { type MainOptions, main } from '../../src/main/main.js';

/** Runs a tserf command line to completion. */
export async function run(
  args: readonly string[],
  options: MainOptions & TerminalOptions = {},
): Promise<CommandOutput> {
  const recording = recordIo(options);
  const code = await main(args, recording.io, options);
  return { code, stdout: recording.stdout(), stderr: recording.stderr() };
}
