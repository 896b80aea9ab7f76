import { CreateTagsCommand, RunInstancesCommand } from '@aws-sdk/client-ec2';
import { doStep, numberSteps, OperationError, type OperationOptions } from '@tserf/core/internal';
import { toOperationError } from '../api/aws-error.js';
import { dryRun, retryWhile } from '../api/change.js';
import { type Aws, abortBy } from '../api/client.js';
import { tagKeys } from '../api/tags.js';
import { changeInstances } from '../instances/change.js';
import { existing, listInstances } from '../instances/find.js';
import { type Instance, instanceOf, unknownInstance } from '../instances/instance.js';
import { type WaitOptions, waitForInstances } from '../instances/wait.js';
import { findKilledLaunch, newToken } from './killed-launch.js';
import { type LaunchPlan, type LaunchSettings, planLaunch } from './plan.js';

/** The states to wait for, in order, for each value of `until`. */
const goals = {
  none: [],
  running: ['running'],
  reachable: ['running', 'reachable'],
  ssh: ['running', 'reachable', 'ssh'],
} as const;

export interface LaunchOptions extends OperationOptions, WaitOptions {
  /**
   * The state to wait for. Defaults to `reachable`, meaning that the EC2 status checks have passed.
   */
  readonly until?: keyof typeof goals | undefined;
  /** Keeps the instances after a failure instead of terminating them. */
  readonly keepsOnFailure?: boolean | undefined;
  /**
   * An idempotency token. A second call with the same token reuses the first call's instances.
   * Without a token, a call resumes any launch with the same settings whose process was killed on
   * this machine.
   */
  readonly token?: string | undefined;
}

/**
 * Launches instances, names them `<cluster>-001` and so on, and waits until they are up. On
 * failure, terminates the instances that this call launched and rejects with `OperationError`.
 * `timeoutMs` applies to each waiting stage separately.
 */
export async function launchInstances(
  aws: Pick<Aws, 'ec2'>,
  settings: LaunchSettings,
  options: LaunchOptions = {},
): Promise<readonly Instance[]> {
  const { cluster, count } = settings;
  const { signal, token = newToken(settings), until = 'reachable' } = options;
  const total = 4 + goals[until].length;
  let steps = numberSteps(options, total);
  const plan = await doStep(steps, 'validate', cluster, () =>
    planLaunch(aws, settings, token, signal),
  );
  const earlier =
    options.token === undefined
      ? await findKilledLaunch(aws, settings, signal)
      : await launchedWith(aws, cluster, token);
  const isResumed = earlier.length > 0;
  if (isResumed) {
    refuseOtherLaunch(earlier, count);
    steps = numberSteps(options, total - 1, 1);
    await doStep(steps, 'continue', idsOf(earlier).join(', '), async () => {});
  } else {
    await doStep(steps, 'dry-run', cluster, () => checkLaunch(aws, plan, signal));
  }

  let launched = earlier;
  try {
    if (!isResumed) {
      launched = await doStep(steps, 'launch', cluster, () => requestInstances(aws, plan));
    }
    return await finish(aws, cluster, launched, { ...steps, until });
  } catch (error) {
    const reason = toOperationError(error);
    const { advice, ...outcome } = await rollBack(aws, cluster, {
      token,
      launched,
      reason,
      keepsOnFailure: isResumed || options.keepsOnFailure,
      onStep: options.onStep,
    });
    const hints = [reason.remedy, advice].filter((remedy) => remedy !== undefined);
    throw new OperationError(reason.code, reason.message, {
      cause: error,
      serviceCode: reason.serviceCode,
      remedy: hints.length === 0 ? undefined : hints.join('. '),
      ...outcome,
    });
  }
}

/** Performs a dry run of the launch. Rejects with `OperationError` if EC2 would refuse it. */
export async function checkLaunch(
  { ec2 }: Pick<Aws, 'ec2'>,
  { request }: LaunchPlan,
  signal?: AbortSignal,
): Promise<void> {
  // Let the SDK generate a fresh token, because EC2 rejects different requests with the same token.
  const command = new RunInstancesCommand({ ...request, ClientToken: undefined, DryRun: true });
  await dryRun(() => ec2.send(command, abortBy(signal)));
}

/**
 * Finds the instances launched with this token. Includes terminated ones, because EC2 would return
 * them for another request with the same token.
 */
function launchedWith(aws: Pick<Aws, 'ec2'>, cluster: string, token: string) {
  const tags = new Map([[tagKeys.run, token]]);
  return listInstances(aws, { cluster, tags, states: [...existing, 'terminated'] });
}

function refuseOtherLaunch(earlier: readonly Instance[], count: number): void {
  const remedy = 'choose another token';
  if (earlier.some(({ state }) => state === 'shutting-down' || state === 'terminated')) {
    throw new OperationError(
      'CONFLICT',
      'instances launched with this client token were terminated',
      {
        remedy,
      },
    );
  }
  if (earlier.length !== count) {
    const text = `this client token was used to launch ${earlier.length} instances, not ${count}`;
    throw new OperationError('CONFLICT', text, { remedy });
  }
}

/**
 * Sends the launch request. It can't be aborted, because an interrupted request might still launch
 * instances.
 */
async function requestInstances(
  { ec2 }: Pick<Aws, 'ec2'>,
  { request, zones }: LaunchPlan,
): Promise<readonly Instance[]> {
  try {
    const { Instances = [] } = await ec2.send(new RunInstancesCommand(request));
    return Instances.map(instanceOf);
  } catch (error) {
    const { serviceCode, code, message } = toOperationError(error);
    if (serviceCode !== 'InsufficientInstanceCapacity') throw error;
    const remedy = `try again later, or choose another instance type or zone: ${zones.join(', ')}`;
    throw new OperationError(code, message, { cause: error, serviceCode, remedy });
  }
}

/** Names the instances and waits until they are up. */
async function finish(
  aws: Pick<Aws, 'ec2'>,
  cluster: string,
  launched: readonly Instance[],
  options: LaunchOptions & { readonly until: keyof typeof goals },
): Promise<readonly Instance[]> {
  const { until, signal } = options;
  const ids = launched.map(({ id }) => id);
  let instances = await doStep(options, 'name', cluster, () =>
    nameInstances(aws, cluster, launched, signal),
  );
  for (const goal of goals[until]) {
    instances = await doStep(options, goal, cluster, () =>
      waitForInstances(aws, ids, goal, options),
    );
  }
  // If tagging fails, a rerun merely waits for these instances again, so there is no need to
  // terminate them.
  await tag(aws, ids, tagKeys.launched, 'yes').catch(() => {});
  return instances;
}

async function tag({ ec2 }: Pick<Aws, 'ec2'>, ids: readonly string[], Key: string, Value: string) {
  await ec2.send(new CreateTagsCommand({ Resources: [...ids], Tags: [{ Key, Value }] }));
}

/**
 * Gives the new instances numbered names, continuing from the cluster's existing instances. Until
 * then, their name is the cluster name.
 */
async function nameInstances(
  aws: Pick<Aws, 'ec2'>,
  cluster: string,
  launched: readonly Instance[],
  signal: AbortSignal | undefined,
): Promise<readonly Instance[]> {
  const prefix = `${cluster}-`;
  const numbers = (await listInstances(aws, { cluster }, signal))
    .filter(({ name = '' }) => name.startsWith(prefix))
    .map(({ name = '' }) => Number(name.slice(prefix.length)))
    .filter(Number.isSafeInteger);
  let last = Math.max(0, ...numbers);
  const named: Instance[] = [];
  // Tag them serially, because EC2 has a low rate limit for these requests.
  for (const instance of launched) {
    if (instance.name?.startsWith(prefix)) {
      named.push(instance);
      continue;
    }
    signal?.throwIfAborted();
    last += 1;
    const name = `${prefix}${String(last).padStart(3, '0')}`;
    await retryUntilVisible(() => tag(aws, [instance.id], 'Name', name));
    named.push({ ...instance, name });
  }
  return named;
}

interface FailedLaunch extends Pick<LaunchOptions, 'keepsOnFailure' | 'onStep'> {
  readonly token: string;
  /** The instances that EC2 reported as launched. */
  readonly launched: readonly Instance[];
  readonly reason: OperationError;
}

/** What happened to the instances of a failed launch. */
interface Outcome {
  readonly rolledBack?: readonly string[];
  readonly left?: readonly string[];
  readonly advice?: string;
}

/**
 * Terminates the instances of a failed launch unless they should be kept. If the outcome is
 * uncertain, advises the user to check.
 */
async function rollBack(
  aws: Pick<Aws, 'ec2'>,
  cluster: string,
  { token, launched, reason, keepsOnFailure = false, onStep }: FailedLaunch,
): Promise<Outcome> {
  const checkHint = `"tserf aws ls -cluster=${cluster}" shows whether any instances remain`;
  let found = launched;
  try {
    // EC2 may have launched the instances even though the response was lost, so look them up by
    // tag.
    if (found.length === 0) found = await launchedWith(aws, cluster, token);
    if (found.length === 0) return reason.code === 'UNREACHABLE' ? { advice: checkHint } : {};
    if (keepsOnFailure) {
      const advice = `rerun the command to resume; ${terminateHint(found)}`;
      return { left: idsOf(found), advice };
    }
    await doStep({ onStep }, 'terminate', idsOf(found).join(', '), () =>
      retryUntilVisible(() => changeInstances(aws, 'terminate', found)),
    );
    return { rolledBack: idsOf(found) };
  } catch {
    return { left: idsOf(found), advice: found.length === 0 ? checkHint : terminateHint(found) };
  }
}

const terminateHint = (instances: readonly Instance[]) =>
  `"tserf aws terminate ${idsOf(instances).join(' ')}" terminates the instances`;

const idsOf = (instances: readonly Instance[]) => instances.map(({ id }) => id);

/** Retries a task until a new instance has propagated through EC2, which takes a few seconds. */
function retryUntilVisible(task: () => Promise<unknown>): Promise<unknown> {
  return retryWhile(({ serviceCode }) => serviceCode === unknownInstance, task);
}
