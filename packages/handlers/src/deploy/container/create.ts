import { runCommand, shellWord, z } from '@tserf/agent/plugin';
import { environmentOf, type Settings } from '../app/settings.js';
import { logLimitOptions, portVariable, splitEnvironment, volumeOption } from './arguments.js';
import { type Docker, imageLabel, secretsLabel } from './docker.js';

/** Describes a container to create for an app. */
export interface ContainerPlan {
  readonly app: string;
  readonly name: string;
  readonly image: string;
  readonly settings: Settings;
  /** Options of `docker create`, apart from the name, the environment and the app's volumes. */
  readonly options: readonly string[];
  /** The arguments after the image name. */
  readonly command: readonly string[];
}

const mountsTemplate =
  '[{{json .Mounts}},{{json .HostConfig.Mounts}},{{json .HostConfig.VolumesFrom}}]';

const mountsSchema = z.tuple([
  z.array(z.object({ Name: z.string().optional(), Destination: z.string() })),
  z.array(z.object({ Target: z.string() })).nullable(),
  z.array(z.string()).nullable(),
]);

const logSchema = z.object({
  Type: z.string(),
  Config: z.record(z.string(), z.string()).nullable(),
});

/**
 * Creates a container with the app's environment and volumes and a bounded log, without starting it.
 * Replaces any leftover container with the same name.
 */
export async function createContainer(docker: Docker, plan: ContainerPlan, signal: AbortSignal) {
  const { shared } = plan.settings;
  await create(docker, plan, shared, signal);
  // Only Docker knows which of the image's VOLUME paths the options leave unmounted, and which log
  // they and its own defaults result in. So inspect the container, and recreate it with what it lacks.
  const unnamed = await anonymousVolumes(docker, plan.name, signal);
  const log = await docker.inspect(plan.name, '{{json .HostConfig.LogConfig}}', logSchema, signal);
  const limits = logLimitOptions(log.Type, log.Config ?? {});
  if (unnamed.length + limits.length === 0) return;
  const options = [...limits, ...plan.options];
  await create(docker, { ...plan, options }, [...shared, ...unnamed], signal);
}

/**
 * Splits and expands an app option using the shell. Secrets are not available as variables, because
 * the words become command-line arguments.
 */
export async function expandWords(
  docker: Docker,
  option: 'docker_options' | 'command',
  { app, image, settings }: Pick<ContainerPlan, 'app' | 'image' | 'settings'>,
  signal: AbortSignal,
): Promise<string[]> {
  const line = settings[option]?.trim();
  if (line === undefined) return [];
  const output = await runCommand(`printf '%s\\0' start ${line}`, {
    name: `expanding '${option}'`,
    environment: {
      DEPLOY_APP: app,
      DEPLOY_VERSION: settings.version,
      DEPLOY_IMAGE: image,
      ...portVariable(settings),
    },
    timeoutMs: docker.timeoutMs,
    signal,
  });
  return output.split('\0').slice(1, -1);
}

async function create(
  docker: Docker,
  { app, name, image, settings, options, command }: ContainerPlan,
  volumePaths: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const { file, inherited } = splitEnvironment(environmentOf(app, settings));
  const words = [
    // With raw sockets, an app could intercept the traffic of the other containers on its network.
    '--cap-drop=NET_RAW',
    // If memory runs out, an app goes before the agent and the proxy, as it does under systemd.
    '--oom-score-adj=300',
    ...options,
    `--name=${name}`,
    `--label=${imageLabel}=${image}`,
    `--label=${secretsLabel}=${Object.keys(settings.secrets).length > 0}`,
    '--pull=never',
    '--env-file=/dev/stdin',
    ...Object.keys(inherited).map((variable) => `--env=${variable}`),
    ...volumePaths.map((path) => volumeOption(app, path)),
    image,
    ...command,
  ];
  await docker.discard(name, signal);
  // `cat` provides a pipe, because the shell's standard input may be a socket, which cannot be
  // opened through /dev/stdin.
  await runCommand(`cat | docker create ${words.map(shellWord).join(' ')}`, {
    name: "'docker create'",
    input: Buffer.from(file),
    environment: inherited,
    timeoutMs: docker.timeoutMs,
    signal,
  });
}

/**
 * Returns the directories for which Docker created anonymous volumes on its own, without a
 * `--mount` option.
 */
async function anonymousVolumes(docker: Docker, name: string, signal: AbortSignal) {
  const inspect = (container: string) =>
    docker.inspect(container, mountsTemplate, mountsSchema, signal);
  const [mounts, requested, sourceContainers] = await inspect(name);
  const taken = new Set(requested?.map(({ Target }) => Target));
  for (const source of sourceContainers ?? []) {
    const [borrowed] = await inspect(source.replace(/:r[ow]$/, ''));
    for (const { Destination } of borrowed) taken.add(Destination);
  }
  return mounts
    .filter(({ Name = '', Destination }) => /^[0-9a-f]{64}$/.test(Name) && !taken.has(Destination))
    .map(({ Destination }) => Destination);
}
