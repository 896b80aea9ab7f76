import { commandName } from '@tserf/agent/experimental';
import {
  type HandlerContext,
  runCommand,
  ShellCommandError,
  TserfError,
  type z,
} from '@tserf/agent/plugin';
import type { Poll } from '../shared/sessions/protocol.js';
import { CommandFailure } from '../shared/sessions/session.js';
import type { SessionTask } from '../shared/sessions/sessions.js';
import { isAllowed, type optionsSchema } from './options.js';
import { digestOf, type ExecTerms, subject, termsSchema } from './protocol.js';

type Context = HandlerContext<z.output<typeof optionsSchema>>;

/**
 * Runs the signed command line with the given standard input. Stopping the session kills the
 * command's process group.
 */
export function execTask(
  context: Context,
  stdin: Uint8Array,
  { separatesErrors }: Pick<Poll, 'separatesErrors'>,
): SessionTask<ExecTerms> {
  const { options } = context;
  return {
    subject,
    termsSchema,
    refusal({ commandLine, stdinSha256 }) {
      if (!isAllowed(commandLine, options.allow))
        return `the command is not in the 'allow' option: ${JSON.stringify(options.allow)}`;
      if (stdinSha256 !== digestOf(stdin)) return 'standard input does not match the signed hash';
      // An allowed executable, such as a database client, may read commands from its input.
      if (stdin.length > 0 && !(options.allow_stdin ?? options.allow === undefined))
        return "standard input requires the 'allow_stdin' option (to send none, use -stdin=none)";
      return undefined;
    },
    async run({ commandLine, timeoutMs = options.command_timeout }, io, signer) {
      const { signal } = io;
      try {
        await runCommand(commandLine, {
          signal,
          timeoutMs: Math.min(timeoutMs, options.command_timeout),
          dir: '/',
          input: stdin,
          environment: { TSERF_SIGNER: signer, SERF_SELF_NAME: context.self.name },
          onOutput: (chunk) => io.write(chunk),
          onErrorOutput: separatesErrors ? (chunk) => io.write(chunk, 'stderr') : undefined,
        });
      } catch (error) {
        // Report only the failure reason, because the full error message would repeat the command
        // and its output.
        if (!signal.aborted)
          throw error instanceof ShellCommandError
            ? new CommandFailure(error.failure, error.exitStatus)
            : error;
      }
      if (signal.aborted) throw new TserfError('FAILED', signal.reason);
    },
    onEnd({ result, reason }, { commandLine }, by) {
      context.count(result);
      const title = `${commandName([commandLine].flat().join(' '))} ${result}${reason ? ` (${reason})` : ''}`;
      context.timeline({ title, by, level: result === 'succeeded' ? 'info' : 'warning' });
    },
  };
}
