import { connect } from 'node:net';
import { DescribeInstanceStatusCommand } from '@aws-sdk/client-ec2';
import { OperationError, pause, refuseAborted } from '@tserf/core/internal';
import { isPassing, toOperationError } from '../api/aws-error.js';
import { type Aws, abortBy, piecesOf } from '../api/client.js';
import { instancesById } from './find.js';
import { type Instance, labelOf, refuseEmptyId, unknownInstance } from './instance.js';

/** What to wait for. `reachable`: both of AWS's status checks have passed. `ssh`: an SSH server answers. */
export type Goal = 'running' | 'reachable' | 'ssh' | 'stopped' | 'terminated';

export interface WaitOptions {
  readonly signal?: AbortSignal | undefined;
  /** By default ten minutes. */
  readonly timeoutMs?: number | undefined;
  /** By default 22. */
  readonly sshPort?: number | undefined;
}

/** States from which an instance does not come to the goal by itself. */
const deadEnds: Readonly<Record<Goal, readonly string[]>> = {
  running: ['stopping', 'stopped', 'shutting-down', 'terminated'],
  reachable: ['stopping', 'stopped', 'shutting-down', 'terminated'],
  ssh: ['stopping', 'stopped', 'shutting-down', 'terminated'],
  stopped: ['shutting-down', 'terminated'],
  terminated: [],
};

/**
 * Waits until all instances have reached the goal, and returns them as they are then. Rejects with `OperationError`: with what was
 * seen last if the time is up, and at once if an instance cannot reach the goal any more.
 */
export async function waitForInstances(
  aws: Pick<Aws, 'ec2'>,
  ids: readonly string[],
  goal: Goal,
  { signal, timeoutMs = 600_000, sshPort = 22 }: WaitOptions = {},
): Promise<readonly Instance[]> {
  refuseEmptyId(ids);
  const deadlineMs = performance.now() + timeoutMs;
  try {
    for (let pauseMs = 500; ; pauseMs = Math.min(pauseMs * 1.5, 5_000)) {
      const { instances, missing } = await look(aws, ids, goal, { signal, sshPort }).catch(goOn);
      if (missing.length === 0) return instances;
      const leftMs = deadlineMs - performance.now();
      if (leftMs <= 0) {
        const text = `not ${goal} after ${timeoutMs / 1000} s: ${firstLines(missing)}`;
        throw new OperationError('TIMEOUT', text);
      }
      await pause(Math.min(pauseMs, leftMs), signal);
      refuseAborted(signal);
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

/** A network that fails for a minute must not end a launch, nor an instance that not all parts of EC2 know yet. */
function goOn(error: unknown): View {
  const reason = toOperationError(error);
  if (!isPassing(reason) && reason.serviceCode !== unknownInstance) throw reason;
  return { instances: [], missing: [reason.message] };
}

const shownAtMost = 10;

function firstLines(lines: readonly string[]): string {
  const more = lines.length - shownAtMost;
  return `${lines.slice(0, shownAtMost).join('; ')}${more > 0 ? `; and ${more} more` : ''}`;
}

async function look(
  aws: Pick<Aws, 'ec2'>,
  ids: readonly string[],
  goal: Goal,
  { signal, sshPort }: { readonly signal: AbortSignal | undefined; readonly sshPort: number },
): Promise<View> {
  const instances = await instancesById(aws, ids, signal);
  const byId = new Map(instances.map((instance) => [instance.id, instance]));
  const running = instances.filter(({ state }) => state === 'running');
  const checks = goal === 'reachable' ? await openChecks(aws, running, signal) : undefined;
  const missing = await Promise.all(
    ids.map(async (id) => {
      const instance = byId.get(id);
      // EC2 forgets terminated instances after an hour, and does not know new ones at once.
      if (instance === undefined) return goal === 'terminated' ? [] : [`${id}: not found yet`];
      const problem =
        stateProblem(instance, goal) ??
        checks?.get(id) ??
        (goal === 'ssh' ? await sshProblem(instance, sshPort) : undefined);
      return problem === undefined ? [] : [`${labelOf(instance)}: ${problem}`];
    }),
  );
  return { instances, missing: missing.flat() };
}

/** The state, unless it is the wanted one. */
function stateProblem(instance: Instance, goal: Goal): string | undefined {
  const { state, stateReason } = instance;
  if (deadEnds[goal].includes(state)) {
    const reason = stateReason === undefined ? '' : `: ${stateReason}`;
    throw new OperationError('FAILED', `${labelOf(instance)} is ${state}${reason}`);
  }
  const wanted = goal === 'stopped' || goal === 'terminated' ? goal : 'running';
  return state === wanted ? undefined : state;
}

/** The status checks that have not passed, by the ID of the instance. */
async function openChecks(
  { ec2 }: Pick<Aws, 'ec2'>,
  instances: readonly Instance[],
  signal: AbortSignal | undefined,
): Promise<ReadonlyMap<string, string>> {
  const open = new Map(instances.map(({ id }) => [id, 'no status checks yet']));
  for (const InstanceIds of piecesOf([...open.keys()], 100)) {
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

/** Why there is no SSH server. */
async function sshProblem(instance: Instance, port: number): Promise<string | undefined> {
  const host = instance.publicAddress ?? instance.privateAddress;
  if (host === undefined) return 'no address yet';
  const answer = await new Promise<string>((resolve) => {
    const socket = connect({ host, port, timeout: 5_000 });
    const end = (text: string) => {
      socket.destroy();
      resolve(text);
    };
    socket.once('data', (bytes) => end(bytes.toString('latin1')));
    socket.once('timeout', () => end('no answer'));
    socket.once('error', ({ message }) => end(message));
    socket.once('close', () => end('closed'));
  });
  // A proxy in between accepts connections although nothing listens behind it.
  return /^SSH-/m.test(answer) ? undefined : `no SSH at ${host}:${port} (${answer.slice(0, 80)})`;
}
