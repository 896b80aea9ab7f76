import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { isatty } from 'node:tty';
import type { Io } from '@tserf/command';
import { printLine } from '@tserf/command';
import { contextName, currentContext } from '../../engine/endpoint.js';
import { isDestructive, splitGlobalOptions } from './docker-arguments.js';
import { announceEngine } from './engine-notice.js';

/** The exit code that shells use for "command not found". */
const notFound = 127;

/** Signals that terminate `docker`, or that `docker run` forwards to the container. */
const forwardedSignals = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2'] as const;

/**
 * Runs the `docker` CLI with this process's stdio, forwards signals to it, and returns its exit
 * code.
 */
export async function forwardToDocker(args: readonly string[], io: Io): Promise<number> {
  await announceIfDestructive(args, io);
  const docker = spawn('docker', args, { stdio: 'inherit', env: io.env });
  // A terminal sends keyboard signals to both processes, so forwarding them would deliver them
  // twice.
  const hasTerminal = [0, 1, 2].some(isatty);
  const stops = forwardedSignals.map((signal) =>
    io.onSignal(signal, () => {
      if (!hasTerminal || (signal !== 'SIGINT' && signal !== 'SIGQUIT')) docker.kill(signal);
    }),
  );
  try {
    const [code, signal] = await once(docker, 'close');
    return code ?? 128 + constants.signals[signal as NodeJS.Signals];
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    const command = ['tserf', 'docker', ...args.slice(0, 1)].join(' ');
    printLine(io.stderr, `Error: "${command}" needs the docker CLI, which is not installed`);
    printLine(io.stderr, 'What to do: see https://docs.docker.com/engine/install');
    return notFound;
  } finally {
    for (const stop of stops) stop();
  }
}

async function announceIfDestructive(args: readonly string[], io: Io): Promise<void> {
  const { options, command } = splitGlobalOptions(args);
  if (!isDestructive(command)) return;
  // If the CLI is missing or has no engine, running it is about to report that.
  const context = await currentContext(io.env, options).catch(() => undefined);
  if (context !== undefined) announceEngine(io, contextName(context, io.env));
}
