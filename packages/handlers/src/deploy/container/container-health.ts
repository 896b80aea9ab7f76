import { checkSchema } from '@tserf/agent/experimental';
import { healthOf, type ResourceHealth, StepError } from '@tserf/rollout';
import { pathOn } from '../app/health-path.js';
import { overlapRemedy } from '../app/remedies.js';
import type { RuntimeContext } from '../app/runtime.js';
import type { Settings } from '../app/settings.js';
import { portVariable } from './arguments.js';
import type { Docker } from './docker.js';

/** An app with no `health` option is healthy whenever its container is. */
const noCheck = checkSchema.parse('true');

/**
 * The minimum uptime for a container to count as healthy. Docker restarts containers that exit, so
 * a container in a crash loop never reaches it.
 */
const startedMs = 3_000;

/** A new container is given up on after this many restarts, which take Docker about six seconds. */
const restartsLimit = 7;

interface Checked extends Pick<Settings, 'health' | 'port'> {
  readonly container: string;
  /** The command that prints its output. */
  readonly log?: string | undefined;
}

/**
 * To be healthy, a container must be running and must pass both the image's own health check (if
 * any) and the one in the `health` option.
 */
export function containerHealth(
  docker: Docker,
  { options, masking, activePort }: RuntimeContext,
  { container, port, health = noCheck, log = `docker logs --tail 20 ${container} 2>&1` }: Checked,
): ResourceHealth | undefined {
  const service = healthOf({ ...options, health, log }, async () => ({
    mask: await masking.masker(),
    environment: portVariable({ port }),
  }));
  if (service === undefined) return undefined;
  return {
    ...service,
    async check(signal) {
      const { status, uptimeMs, restarts } = await stateOf(docker, container, signal);
      if (!/^running( and healthy)?$/.test(status))
        throw new StepError(`the container is ${status}`);
      const provesItself = restarts === 0 && pathOn(health, port) !== undefined;
      if (uptimeMs < startedMs && !provesItself)
        throw new StepError(`the container ${restarts > 0 ? 'has exited' : 'is starting'}`);
      return service.check(signal);
    },
    keepsExiting: async (signal) =>
      (await stateOf(docker, container, signal)).restarts >= restartsLimit,
    remedy: async ({ output }) => (port === activePort ? undefined : overlapRemedy(output)),
  };
}

async function stateOf(docker: Docker, container: string, signal: AbortSignal) {
  const template =
    '{{.Name}} {{.RestartCount}} {{.State.StartedAt}} {{.State.Status}}{{with .State.Health}} {{.Status}}{{end}}';
  const [state = ''] = await docker.format(['container', 'inspect', container], template, signal);
  const [name, restarts, since = '', ...words] = state.split(' ');
  // Docker takes an unknown name such as `db` for the start of another container's ID.
  if (name !== `/${container}`) throw new StepError('the container is missing');
  return {
    status: words.join(' and '),
    uptimeMs: Date.now() - Date.parse(since),
    restarts: Number(restarts),
  };
}
