import {
  checkSchema,
  isDiskFull,
  ResponseError,
  reasonOf,
  runCheck,
  systemErrorText,
} from '@tserf/agent/experimental';
import {
  type CommandOptions,
  duration,
  durationOrZero,
  runCommand,
  ShellCommandError,
  z,
} from '@tserf/agent/plugin';
import { InterruptedStepError, type ResourceHealth, StepError } from './resource.js';

const shownLines = 20;
const shownCharacters = 4_000;
const shownFrames = 3;

/** A line of a stack trace from Node.js, Java, Ruby or PHP. */
const stackFrame = /^\s+(at|from) |:\d+:in [`'][^']*'$|^#\d+ \//;

/**
 * The zod shape of the standard options for a service that uses a resource, such as an app or a
 * file.
 */
export const serviceShape = {
  drain: durationOrZero()
    .optional()
    .describe(
      'Removes the service from load balancers before a change, using the `drain` tag, and waits this long for in-flight requests to finish, or until HAProxy has none left. A node that is empty, down or the only one does not wait.',
    ),
  health: checkSchema
    .refine(
      ({ from }) => from === undefined,
      "'from' is only supported in checks of the uptime plugin",
    )
    .optional()
    .describe(
      'The health check. It is retried after a change until it passes, and keeps running between rollouts.',
    ),
  health_timeout: duration('30s').describe(
    'How long the service has to pass `health`, measured from when the command that starts or reloads it exits.',
  ),
  healthy_for: durationOrZero('10s').describe(
    'How long the service must stay healthy after passing `health`. The other nodes wait this long for the canary. Two consecutive failed checks fail the rollout.',
  ),
  log: z
    .string()
    .min(1)
    .optional()
    .describe(
      'A command that prints the recent output of the service. It is shown when the service does not become healthy.',
    ),
  command_timeout: duration('5m').describe(
    'The time limit for each command. A command that exceeds it fails, and its process group is killed.',
  ),
};

type ServiceSettings = z.output<z.ZodObject<typeof serviceShape>>;

interface CommandPlace extends Pick<CommandOptions, 'file' | 'dir' | 'environment'> {
  /** Hides secrets in the output, before it is shortened. */
  readonly mask?: (output: string) => string;
}

/**
 * Builds a service's health check from its {@link serviceShape} options. Returns undefined if
 * `health` is not set.
 *
 * @param where Returns the file, directory, environment and mask for a command. It is called before
 *   each command, and never for other kinds of check.
 * @param printed The output of the command that started the service. It is shown if the `log`
 *   option is not set.
 */
export function healthOf(
  settings: ServiceSettings,
  where?: () => Promise<CommandPlace>,
  printed = '',
): ResourceHealth | undefined {
  const { health } = settings;
  if (health === undefined) return undefined;
  return {
    timeoutMs: settings.health_timeout,
    healthyForMs: settings.healthy_for,
    watch: health,
    async check(signal) {
      const options = health.command === undefined ? {} : await where?.();
      try {
        return await runCheck(health, { ...options, signal });
      } catch (error) {
        if (error instanceof ShellCommandError) throw stepError(error, options?.mask);
        // Omit the URL's credentials and query string, because failure reasons end up in chat
        // messages and push notifications.
        const { protocol, host, pathname } = new URL(health.http ?? health.tcp ?? '');
        const site = health.headers['host'] ?? health.headers['Host'];
        const suffix = site === undefined ? '' : ` (with Host: ${site})`;
        const reason = `${protocol}//${host}${pathname}: ${reasonOf(error)}${suffix}`;
        const hasTimedOut = error instanceof ResponseError && error.status === undefined;
        throw new (hasTimedOut ? InterruptedStepError : StepError)(reason, '', { cause: error });
      }
    },
    async output(signal) {
      const options = await where?.();
      if (settings.log === undefined && printed.trim() !== '')
        return lastLines(printed, options?.mask);
      return serviceLog(settings, { ...options, signal });
    },
  };
}

/**
 * Runs the command in the `log` option and returns the last lines of its output. If the option is
 * not set, returns a hint to set it. Never rejects.
 */
export async function serviceLog(
  { log, command_timeout: timeoutMs }: Pick<ServiceSettings, 'log' | 'command_timeout'>,
  { mask, ...options }: CommandPlace & Pick<CommandOptions, 'signal'>,
): Promise<string> {
  if (log === undefined) return "Set the 'log' option to see the service's output here.";
  try {
    const name = "the command in 'log'";
    return lastLines(await runCommand(log, { ...options, name, timeoutMs }), mask);
  } catch (error) {
    const { message, output } = stepError(error, mask);
    return output === '' ? message : `${message}: ${output}`;
  }
}

/**
 * Converts any error to a {@link StepError}. For a failed command, the result includes the last
 * lines of the command's output.
 *
 * @param mask Hides secrets in that output, before it is shortened.
 */
export function stepError(error: unknown, mask?: (output: string) => string): StepError {
  if (error instanceof StepError) return error;
  if (isDiskFull(error) && 'path' in error)
    return new StepError(`cannot write ${error.path}: ${systemErrorText(error)}`);
  if (!(error instanceof ShellCommandError)) return new StepError(reasonOf(error));
  const Failure = error.wasKilled ? InterruptedStepError : StepError;
  return new Failure(error.summary, lastLines(error.output, mask));
}

/**
 * Shortens a program's output to the lines that may explain its failure: the last 20, counting only
 * the first three frames of each stack trace, because the error often comes before them.
 *
 * @param mask Hides secrets, before the output is shortened.
 */
export function lastLines(output: string, mask = (text: string) => text): string {
  const lines: string[] = [];
  let frames = 0;
  for (const line of mask(output).trimEnd().split('\n')) {
    frames = stackFrame.test(line) ? frames + 1 : 0;
    if (frames <= shownFrames) lines.push(line);
    else if (frames === shownFrames + 1) lines.push('    …');
  }
  return lines.slice(-shownLines).join('\n').slice(-shownCharacters);
}
