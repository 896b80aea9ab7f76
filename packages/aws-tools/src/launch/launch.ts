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

/** What to wait for, by how far to go. */
const goals = {
  none: [],
  running: ['running'],
  reachable: ['running', 'reachable'],
  ssh: ['running', 'reachable', 'ssh'],
} as const;

export interface LaunchOptions extends OperationOptions, WaitOptions {
  /** By default `reachable`: AWS's status checks have passed. */
  readonly until?: keyof typeof goals | undefined;
  /** After a failure, leaves the instances as they are. */
  readonly keepsOnFailure?: boolean | undefined;
  /**
   * A second call with the same token finds the instances of the first instead of launching more. Without a token, a call
   * continues one with the same settings whose process was killed on this machine.
   */
  readonly token?: string | undefined;
}

/**
 * Launches instances, names them `<cluster>-001` and so on, and waits until they are up. A failure terminates what this call
 * has launched, and rejects with `OperationError`. `timeoutMs` is for each of the things to wait for.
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
  const isContinued = earlier.length > 0;
  if (isContinued) {
    refuseOtherLaunch(earlier, count);
    steps = numberSteps(options, total - 1, 1);
    await doStep(steps, 'continue', idsOf(earlier).join(', '), async () => {});
  } else {
    await doStep(steps, 'dry-run', cluster, () => checkLaunch(aws, plan, signal));
  }

  let launched = earlier;
  try {
    if (!isContinued) {
      launched = await doStep(steps, 'launch', cluster, () => requestInstances(aws, plan));
    }
    return await finish(aws, cluster, launched, { ...steps, until });
  } catch (error) {
    const reason = toOperationError(error);
    const { advice, ...outcome } = await rollBack(aws, cluster, {
      token,
      launched,
      reason,
      keepsOnFailure: isContinued || options.keepsOnFailure,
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

/** Asks EC2 whether it would launch the instances. Rejects with `OperationError` if not. */
export async function checkLaunch(
  { ec2 }: Pick<Aws, 'ec2'>,
  { request }: LaunchPlan,
  signal?: AbortSignal,
): Promise<void> {
  // The SDK makes another token: EC2 refuses different requests with the same one.
  const command = new RunInstancesCommand({ ...request, ClientToken: undefined, DryRun: true });
  await dryRun(() => ec2.send(command, abortBy(signal)));
}

/** Includes terminated instances, because EC2 would answer with them to another request with their token. */
function launchedWith(aws: Pick<Aws, 'ec2'>, cluster: string, token: string) {
  const tags = new Map([[tagKeys.run, token]]);
  return listInstances(aws, { cluster, tags, states: [...existing, 'terminated'] });
}

function refuseOtherLaunch(earlier: readonly Instance[], count: number): void {
  const remedy = 'choose another token';
  if (earlier.some(({ state }) => state === 'shutting-down' || state === 'terminated')) {
    throw new OperationError('CONFLICT', 'instances of this client token were terminated', {
      remedy,
    });
  }
  if (earlier.length !== count) {
    const text = `this client token has launched ${earlier.length} instances, not ${count}`;
    throw new OperationError('CONFLICT', text, { remedy });
  }
}

/** Not abortable: an interrupted request may launch instances all the same. */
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
    const remedy = `try later, another type, or another zone: ${zones.join(', ')}`;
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
  // Without this tag, the same launch would only wait for them again. That is no reason to terminate them.
  await tag(aws, ids, tagKeys.launched, 'yes').catch(() => {});
  return instances;
}

async function tag({ ec2 }: Pick<Aws, 'ec2'>, ids: readonly string[], Key: string, Value: string) {
  await ec2.send(new CreateTagsCommand({ Resources: [...ids], Tags: [{ Key, Value }] }));
}

/** Continues the numbers of the cluster. Until then, new instances are called like their cluster. */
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
  // One after another: EC2 allows few of these requests in a second.
  for (const instance of launched) {
    if (instance.name?.startsWith(prefix)) {
      named.push(instance);
      continue;
    }
    signal?.throwIfAborted();
    last += 1;
    const name = `${prefix}${String(last).padStart(3, '0')}`;
    await untilKnown(() => tag(aws, [instance.id], 'Name', name));
    named.push({ ...instance, name });
  }
  return named;
}

interface FailedLaunch extends Pick<LaunchOptions, 'keepsOnFailure' | 'onStep'> {
  readonly token: string;
  /** Those in EC2's answer. */
  readonly launched: readonly Instance[];
  readonly reason: OperationError;
}

/** What became of the instances of a failed launch. */
interface Outcome {
  readonly rolledBack?: readonly string[];
  readonly left?: readonly string[];
  readonly advice?: string;
}

/** Terminates what the launch has left, unless it is to be kept. Advises to look if that is not certain. */
async function rollBack(
  aws: Pick<Aws, 'ec2'>,
  cluster: string,
  { token, launched, reason, keepsOnFailure = false, onStep }: FailedLaunch,
): Promise<Outcome> {
  const look = `"tserf aws ls -cluster=${cluster}" shows whether instances are left`;
  let found = launched;
  try {
    // The answer can be lost although EC2 has launched the instances. Then only their tags tell.
    if (found.length === 0) found = await launchedWith(aws, cluster, token);
    if (found.length === 0) return reason.code === 'UNREACHABLE' ? { advice: look } : {};
    if (keepsOnFailure) {
      const advice = `the same command continues; ${terminating(found)}`;
      return { left: idsOf(found), advice };
    }
    await doStep({ onStep }, 'terminate', idsOf(found).join(', '), () =>
      untilKnown(() => changeInstances(aws, 'terminate', found)),
    );
    return { rolledBack: idsOf(found) };
  } catch {
    return { left: idsOf(found), advice: found.length === 0 ? look : terminating(found) };
  }
}

const terminating = (instances: readonly Instance[]) =>
  `"tserf aws terminate ${idsOf(instances).join(' ')}" terminates the instances`;

const idsOf = (instances: readonly Instance[]) => instances.map(({ id }) => id);

/** It takes EC2 some seconds until all its parts know a new instance. */
function untilKnown(task: () => Promise<unknown>): Promise<unknown> {
  return retryWhile(({ serviceCode }) => serviceCode === unknownInstance, task);
}
