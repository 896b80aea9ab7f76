import type { Command, CommandEnvironment } from '../definition/command-types.js';
import { recordIo, type TerminalOptions } from './record-io.js';

/** Options for {@link invokeCommand}. */
export interface InvokeOptions
  extends TerminalOptions,
    Pick<CommandEnvironment, 'connect' | 'cliDir'> {}

/** The recorded result of {@link invokeCommand}. */
export interface CommandOutput {
  /** The exit code. */
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/**
 * Runs a command in the current process, as `tserf` would, and records its output. The command sees
 * only the environment variables in `options.env`.
 *
 * @param args Everything after the command's name.
 * @example
 * ```ts
 * import { fakeAgent, fakeMember, invokeCommand } from '@tserf/command/testing';
 *
 * const { connect } = fakeAgent({ members: [fakeMember({ name: 'web-1' })] });
 * const { code, stdout } = await invokeCommand(command, ['-format=json'], { connect });
 * ```
 */
export async function invokeCommand(
  command: Command,
  args: readonly string[],
  options: InvokeOptions = {},
): Promise<CommandOutput> {
  const { io, stdout, stderr } = recordIo(options);
  const code = await command.run(args, { io, connect: options.connect, cliDir: options.cliDir });
  return { code, stdout: stdout(), stderr: stderr() };
}
