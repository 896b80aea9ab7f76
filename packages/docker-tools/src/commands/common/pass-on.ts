import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { isatty } from 'node:tty';
import type { Io } from '@tserf/command';
import { printLine } from '@tserf/command';

/** What a shell reports for a program that does not exist. */
const notFound = 127;

/** Signals that end the program, or that `docker run` passes on to the container. */
const passedSignals = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT', 'SIGUSR1', 'SIGUSR2'] as const;

/** Runs the program `docker` with the input, output and signals of this process, and returns its exit code. */
export async function passOnToDocker(args: readonly string[], io: Io): Promise<number> {
  const docker = spawn('docker', args, { stdio: 'inherit', env: io.env });
  // A terminal sends the signals of its keys to both processes. The container must not get them twice.
  const hasTerminal = [0, 1, 2].some(isatty);
  const stops = passedSignals.map((signal) =>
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
