import { connect } from 'node:net';
import { DescribeInstanceStatusCommand } from '@aws-sdk/client-ec2';
import { firstItems, OperationError, pause, throwIfAborted } from '@tserf/core/internal';
import { isTransient, toOperationError } from '../api/aws-error.js';
import { type Aws, abortBy, chunksOf } from '../api/client.js';
import { instancesById } from './find.js';
import { type Instance, labelOf, refuseEmptyId, unknownInstance } from './instance.js';

/**
 * The state to wait for. `reachable` means that both EC2 status checks have passed, and `ssh` that
 * an SSH server responds.
 */
export type Goal = 'running' | 'reachable' | 'ssh' | 'stopped' | 'terminated';

export interface WaitOptions {
  readonly signal?: AbortSignal | undefined;
  /** Defaults to 10 minutes. */
  readonly timeoutMs?: number | undefined;
  /** Defaults to 22. */
  readonly sshPort?: number | undefined;
}

/** States from which an instance can't reach the goal without intervention. */
const deadEnds: Readonly<Record<Goal, readonly string[]>> = {
  running: ['stopping', 'stopped', 'shutting-down', 'terminated'],
  reachable: ['stopping', 'stopped', 'shutting-down', 'terminated'],
  ssh: ['stopping', 'stopped', 'shutting-down', 'terminated'],
  stopped: ['shutting-down', 'terminated'],
  terminated: [],
};

/** For how long EC2 may still report an instance as stopped after it has been started. */
const staleMs = 10_000;

/**
 * Polls until all instances have reached the goal, and returns their latest descriptions.
 *
 * @throws {OperationError} With code `TIMEOUT` and the last observed states if the timeout expires,
 *   or with `FAILED` as soon as an instance can no longer reach the goal.
 */
export async function waitForInstances(
  aws: Pick<Aws, 'ec2'>,
  ids: readonly string[],
  goal: Goal,
  { signal, timeoutMs = 600_000, sshPort = 22 }: WaitOptions = {},
): Promise<readonly Instance[]> {
  refuseEmptyId(ids);
  const deadlineMs = performance.now() + timeoutMs;
  const settledMs = performance.now() + Math.min(staleMs, timeoutMs);
  try {
    for (let pauseMs = 500; ; pauseMs = Math.min(pauseMs * 1.5, 5_000)) {
      const { instances, missing } = await poll(aws, ids, goal, {
        signal,
        sshPort,
        mayBeStale: performance.now() < settledMs,
      }).catch(tolerateTransient);
      if (missing.length === 0) return instances;
      const leftMs = deadlineMs - performance.now();
      if (leftMs <= 0) {
        const text = `not ${goal} after ${timeoutMs / 1000} s: ${firstItems(missing, maxShownLines).join('; ')}`;
        throw new OperationError('TIMEOUT', text);
      }
      await pause(Math.min(pauseMs, leftMs), signal);
      throwIfAborted(signal);
    }
  } catch (error) {
    throw toOperationError(error);
  }
}

interface View {
  readonly instances: readonly Instance[];
  /** One line for each instance that has not reached the goal. */
  readonly missing: readonly string[];
}

/**
 * Ignores brief network failures, and errors for a new instance that hasn't propagated through EC2
 * yet, so that polling continues.
 */
function tolerateTransient(error: unknown): View {
  const reason = toOperationError(error);
  if (!isTransient(reason) && reason.serviceCode !== unknownInstance) throw reason;
  return { instances: [], missing: [reason.message] };
}

const maxShownLines = 10;

interface PollOptions {
  readonly signal: AbortSignal | undefined;
  readonly sshPort: number;
  readonly mayBeStale: boolean;
}

async function poll(
  aws: Pick<Aws, 'ec2'>,
  ids: readonly string[],
  goal: Goal,
  { signal, sshPort, mayBeStale }: PollOptions,
): Promise<View> {
  const instances = await instancesById(aws, ids, signal);
  const byId = new Map(instances.map((instance) => [instance.id, instance]));
  const running = instances.filter(({ state }) => state === 'running');
  const checks = goal === 'reachable' ? await pendingChecks(aws, running, signal) : undefined;
  const missing = await Promise.all(
    ids.map(async (id) => {
      const instance = byId.get(id);
      // EC2 drops terminated instances after an hour, and new ones take a moment to appear.
      if (instance === undefined) return goal === 'terminated' ? [] : [`${id}: not found yet`];
      const problem =
        stateProblem(instance, goal, mayBeStale) ??
        checks?.get(id) ??
        (goal === 'ssh' ? await sshProblem(instance, sshPort) : undefined);
      return problem === undefined ? [] : [`${labelOf(instance)}: ${problem}`];
    }),
  );
  return { instances, missing: missing.flat() };
}

/** Returns the instance's state if it differs from the desired one. */
function stateProblem(instance: Instance, goal: Goal, mayBeStale: boolean): string | undefined {
  const { state, stateReason } = instance;
  if (deadEnds[goal].includes(state) && !(mayBeStale && state === 'stopped')) {
    const reason = stateReason === undefined ? '' : `: ${stateReason}`;
    throw new OperationError('FAILED', `${labelOf(instance)} is ${state}${reason}`);
  }
  const desired = goal === 'stopped' || goal === 'terminated' ? goal : 'running';
  return state === desired ? undefined : state;
}

/** Returns the status checks that haven't passed yet, keyed by instance ID. */
async function pendingChecks(
  { ec2 }: Pick<Aws, 'ec2'>,
  instances: readonly Instance[],
  signal: AbortSignal | undefined,
): Promise<ReadonlyMap<string, string>> {
  const open = new Map(instances.map(({ id }) => [id, 'no status checks yet']));
  for (const InstanceIds of chunksOf([...open.keys()], 100)) {
    const command = new DescribeInstanceStatusCommand({ InstanceIds });
    const { InstanceStatuses = [] } = await ec2.send(command, abortBy(signal));
    for (const { InstanceId = '', SystemStatus, InstanceStatus } of InstanceStatuses) {
      const checks = { system: SystemStatus?.Status, instance: InstanceStatus?.Status };
      const failing = Object.entries(checks).filter(([, status]) => status !== 'ok');
      if (failing.length === 0) open.delete(InstanceId);
      else {
        const texts = failing.map(([name, status = 'unknown']) => `${name} check ${status}`);
        open.set(InstanceId, texts.join(', '));
      }
    }
  }
  return open;
}

/** Returns why SSH is unavailable, or `undefined` if a server responds. */
async function sshProblem(instance: Instance, port: number): Promise<string | undefined> {
  const host = instance.publicAddress ?? instance.privateAddress;
  if (host === undefined) return 'no address yet';
  const banner = await new Promise<string>((resolve) => {
    const socket = connect({ host, port, timeout: 5_000 });
    const finish = (text: string) => {
      socket.destroy();
      resolve(text);
    };
    socket.once('data', (bytes) => finish(bytes.toString('latin1')));
    socket.once('timeout', () => finish('no response'));
    socket.once('error', ({ message }) => finish(message));
    socket.once('close', () => finish('closed'));
  });
  // Require the SSH banner, because a proxy may accept connections even if its backend is down.
  return /^SSH-/m.test(banner) ? undefined : `no SSH at ${host}:${port} (${banner.slice(0, 80)})`;
}
