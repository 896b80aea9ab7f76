import { ShellCommandError } from '@tserf/agent/plugin';
import { StepError } from '@tserf/rollout';
import { commandWords, oneOffOptions } from './arguments.js';
import { type ContainerPlan, createContainer, expandWords } from './create.js';
import { type Docker, noSignal } from './docker.js';

/** The name of the container that runs an app's `migrate` command. */
export function migrationName(app: string): string {
  return `${app}.tserf-migrate`;
}

/**
 * Runs `migrate` in a one-off container that is configured like the app's but receives no traffic.
 *
 * @throws {ShellCommandError} With `wasKilled` if the outcome is unknown.
 */
export async function runMigration(
  docker: Docker,
  line: string,
  release: Pick<ContainerPlan, 'app' | 'image' | 'settings'>,
  signal: AbortSignal,
): Promise<void> {
  const name = migrationName(release.app);
  if (await docker.isRunning(name, signal))
    throw new StepError(
      `an earlier migration is still running in the container ${name}: wait for it to finish, or stop it`,
    );
  const [entrypoint, ...command] = commandWords(line);
  const options = [
    ...oneOffOptions(await expandWords(docker, 'docker_options', release, signal)),
    '--restart=no',
    `--entrypoint=${entrypoint}`,
  ];
  try {
    await createContainer(docker, { ...release, name, options, command }, signal);
    await startAndWait(docker, name, signal);
  } finally {
    // Remove the container explicitly, because killing the CLI does not stop it. If Docker is
    // unavailable, the next migration will clean it up.
    await docker.discard(name, noSignal).catch(() => undefined);
  }
}

async function startAndWait(docker: Docker, name: string, signal: AbortSignal): Promise<void> {
  const hook = "the hook 'migrate'";
  try {
    await docker.run(['start', '--attach', name], signal, { name: hook });
  } catch (error) {
    if (!(error instanceof ShellCommandError) || error.wasKilled) throw error;
    if (!(await docker.isRunning(name, noSignal).catch(() => true))) throw error;
    // Only the CLI has failed, so the migration is about to be killed.
    throw new ShellCommandError(hook, error.failure, error.output, { wasKilled: true });
  }
}
