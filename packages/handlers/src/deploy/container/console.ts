import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { abortable, within } from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import { type AppConsole, forwardOutput } from '../app/console.js';
import { oneOffOptions, withoutLog } from './arguments.js';
import { type ContainerPlan, createContainer, expandWords } from './create.js';
import { type Docker, noSignal } from './docker.js';
import { pausingWriter } from './pausing-writer.js';
import { followSize } from './terminal-size.js';

/** The label that holds the app's name on the containers of `tserf run`. */
const consoleLabel = 'tserf.run';

/** Detaching cannot be turned off. Docker's default sequence would hold back every Ctrl-P. */
const detachKeys = 'ctrl-^,ctrl-@,ctrl-^,ctrl-@,ctrl-],ctrl-@';

/** Removes the container once its input is closed, which also happens if the agent dies. */
const watchdogScript = 'read -r _; docker stop -t 5 "$1"; docker rm --force --volumes "$1"';

/**
 * Runs a command in a one-off container that is configured like the app's but receives no traffic,
 * and resolves to its exit status.
 */
export async function runConsoleContainer(
  docker: Docker,
  release: Pick<ContainerPlan, 'app' | 'image' | 'settings'>,
  io: AppConsole,
): Promise<number> {
  const { terminal, signal } = io;
  const [entrypoint, ...command] = io.command;
  const name = `${release.app}.tserf-run-${randomBytes(6).toString('hex')}`;
  const options = [
    // The output may be a database dump.
    ...withoutLog(oneOffOptions(await expandWords(docker, 'docker_options', release, signal))),
    `--label=${consoleLabel}=${release.app}`,
    '--restart=no',
    '--interactive',
    // As process 1, the command would ignore signals that it doesn't handle, such as Ctrl-C.
    '--init',
    ...(terminal === undefined
      ? ['--tty=false', '--stop-signal=SIGTERM']
      : ['--tty', '--stop-signal=SIGHUP', `--env=TERM=${terminal.type}`]),
    `--entrypoint=${entrypoint}`,
  ];
  const watchdog = spawn('/bin/sh', ['-c', watchdogScript, 'sh', name], {
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  });
  await once(watchdog, 'spawn');
  const removed = once(watchdog, 'exit');
  try {
    // If this were interrupted, Docker might finish creating the container after its removal.
    await createContainer(docker, { ...release, name, options, command }, noSignal);
    signal.throwIfAborted();
    return await attach(docker, name, io);
  } finally {
    watchdog.stdin.destroy();
    await within(docker.timeoutMs, removed, undefined);
  }
}

/** Kills and deletes an app's containers of `tserf run`. */
export async function discardConsoleContainers(docker: Docker, app: string): Promise<void> {
  const list = (...flags: string[]) =>
    docker.format(
      ['ps', ...flags, `--filter=label=${consoleLabel}=${app}`],
      '{{.Names}}',
      noSignal,
    );
  // An image can set the label too, but not the name.
  const names = (await list('--all')).filter((name) => name.startsWith(`${app}.tserf-run-`));
  for (const name of names) {
    await docker.discard(name, noSignal).catch(async (error) => {
      // Its watchdog may be removing it at the same time.
      if ((await list()).includes(name)) throw error;
    });
  }
}

async function attach(docker: Docker, name: string, io: AppConsole): Promise<number> {
  const stopResizing = io.terminal && (await followSize(name, io.terminal));
  try {
    const words = ['start', '--attach', '--interactive', `--detach-keys=${detachKeys}`, name];
    const child = spawn('docker', words, { detached: true });
    await once(child, 'spawn');
    // The command may exit without reading all of its input.
    io.stdin.pipe(child.stdin).on('error', () => io.stdin.unpipe());
    const write = pausingWriter(io.write, (verb) => docker.run([verb, name], noSignal));
    const ended = Promise.all([once(child, 'exit'), forwardOutput(child, write)]);
    // After an abort, the CLI stays attached until the container is removed. Killing it would close
    // the command's input, and half an upload would look complete.
    await Promise.race([ended, abortable(io.signal, () => ended)]);
    if (child.exitCode === null || (await isStillRunning(docker, name)))
      throw new TserfError('FAILED', 'the connection to Docker was lost');
    return child.exitCode;
  } finally {
    stopResizing?.();
  }
}

/** The list of containers may lag behind an exit, but inspecting one does not. */
async function isStillRunning(docker: Docker, name: string): Promise<boolean> {
  const inspect = docker.format(['container', 'inspect', name], '{{.State.Running}}', noSignal);
  return inspect.then(
    ([state]) => state === 'true',
    () => docker.isRunning(name, noSignal),
  );
}
