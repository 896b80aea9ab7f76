import { OperationError, pause, refuseAborted } from '@tserf/core/internal';
import type Docker from 'dockerode';
import { statusOf } from '../engine/engine-error.js';
import { inParallel } from '../engine/in-parallel.js';
import type { Cluster, ClusterNode } from '../inventory/find.js';
import { type ClusterSettings, mostNodes, nodeName } from '../inventory/settings.js';
import { readSecrets, tokenVariable } from './secrets.js';

export const pollMs = 300;

/** An agent that hangs must not hang its observer. */
const answerWithinMs = 15_000;

/** How many containers are asked at the same time. */
export const askedAtOnce = 4;

/** Several times the list of the largest cluster. */
const mostOutputBytes = 16 * 1_024 * 1_024;

/** The member list of one agent, by name. An address is `host:port`. */
export type MemberView = ReadonlyMap<string, { readonly status: string; readonly address: string }>;

/** What is known of an agent. */
interface AgentState {
  /** Result of the image's health check: `healthy`, `unhealthy` or `starting`; `undefined` if the image has none. */
  readonly health: string | undefined;
  /** `undefined` if the agent does not answer. */
  readonly members: MemberView | undefined;
}

/**
 * Asks an agent for its members, with the program of its own image. It may end at any time: then it does not answer. Rejects with
 * the engine's error.
 */
export async function askAgent(
  docker: Docker,
  { containerId }: Pick<ClusterNode, 'containerId'>,
  signal?: AbortSignal,
): Promise<AgentState> {
  const container = docker.getContainer(containerId);
  let health: string | undefined;
  const late = AbortSignal.timeout(answerWithinMs);
  const abortSignal = signal === undefined ? late : AbortSignal.any([late, signal]);
  try {
    const details = await container.inspect();
    health = details.State.Health?.Status;
    const output = await runAgentCommand(docker, details, ['members', '-format=json'], abortSignal);
    return { health, members: output === undefined ? undefined : viewOf(output) };
  } catch (error) {
    refuseAborted(signal);
    // So the engine answers if the container has been removed, has ended, or is paused.
    const isGone = [404, 409, 500].includes(statusOf(error) ?? 0);
    if (late.aborted || isGone) return { health, members: undefined };
    throw error;
  }
}

/** Runs a command such as `join` on an agent, and ignores its result. Rejects with the engine's error. */
export async function tellAgent(
  docker: Docker,
  { containerId }: Pick<ClusterNode, 'containerId'>,
  command: readonly string[],
): Promise<void> {
  const details = await docker.getContainer(containerId).inspect();
  await runAgentCommand(docker, details, command, AbortSignal.timeout(answerWithinMs));
}

/** Runs a command of the agent's own program in its container. Returns the output, or `undefined` if the command fails. */
async function runAgentCommand(
  docker: Docker,
  { Id, Path, Args, Config }: Docker.ContainerInspectInfo,
  command: readonly string[],
  abortSignal: AbortSignal,
): Promise<string | undefined> {
  const container = docker.getContainer(Id);
  const exec = await container.exec({
    Cmd: [...programOf([Path, ...Args]), ...command],
    Env: await accessTo(container, Config.Env),
    AttachStdout: true,
    abortSignal,
  });
  const output = await readOutput(await exec.start({ abortSignal }));
  return (await exec.inspect()).ExitCode === 0 ? output : undefined;
}

/** What the program needs if the agent wants a token. Serf does not know the file that the commands of tserf read. */
async function accessTo(
  container: Docker.Container,
  environment: readonly string[] | null,
): Promise<string[]> {
  if (!environment?.includes(tokenVariable)) return [];
  const { rpcToken = '' } = (await readSecrets(container)) ?? {};
  return [`SERF_RPC_AUTH=${rpcToken}`];
}

/**
 * How many nodes a cluster should have. Its agents remember members whose containers somebody has removed, unless they left.
 * Rejects with the engine's error.
 */
export async function expectedNodes(
  docker: Docker,
  { name, nodes, settings }: Cluster & { readonly settings: ClusterSettings },
  signal?: AbortSignal,
): Promise<number> {
  const running = nodes.filter(({ state }) => state === 'running');
  const agents = await inParallel(running, askedAtOnce, (node) => askAgent(docker, node, signal));
  const isMissed = (index: number) => {
    const member = nodeName(name, settings, index);
    return agents.some(({ members }) =>
      ['alive', 'failed'].includes(members?.get(member)?.status ?? ''),
    );
  };
  const last = nodes.at(-1)?.index ?? 1;
  for (let index = mostNodes; index > last; index--) if (isMissed(index)) return index;
  return last;
}

/**
 * Waits until all `observers` know that other members have left. Those that were killed could not tell them, so one of the
 * observers does. Rejects with `OperationError` after `timeoutMs`.
 */
export async function waitForLeave(
  docker: Docker,
  observers: readonly ClusterNode[],
  members: readonly string[],
  { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal?: AbortSignal | undefined },
): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    const agents = await inParallel(observers, askedAtOnce, (node) =>
      askAgent(docker, node, signal),
    );
    const present = members.filter((name) =>
      agents.some((agent) => ![undefined, 'left'].includes(agent.members?.get(name)?.status)),
    );
    const [first] = observers;
    if (present.length === 0 || first === undefined) return;
    if (performance.now() > deadline) {
      const seconds = Math.round(timeoutMs / 1_000);
      const text = `after ${seconds} s, not all agents know that these have left: ${present.join(', ')}`;
      throw new OperationError('TIMEOUT', text);
    }
    for (const name of present) await tellAgent(docker, first, ['force-leave', name]);
    await pause(pollMs, signal);
    refuseAborted(signal);
  }
}

/** The words before `agent`, without an init process such as `tini --`. */
export function programOf(command: readonly string[]): readonly string[] {
  const program = command.slice(0, Math.max(0, command.indexOf('agent')));
  return program.slice(program.lastIndexOf('--') + 1);
}

/** The output of a program without a terminal: the engine puts eight bytes before each piece, the last four with its length. */
export function textOf(output: Buffer): string {
  const pieces: Buffer[] = [];
  for (let at = 8; at <= output.length; ) {
    const end = at + output.readUInt32BE(at - 4);
    pieces.push(output.subarray(at, end));
    at = end + 8;
  }
  return Buffer.concat(pieces).toString();
}

/** `undefined` for anything but a list of members: any program can be in the image. */
export function viewOf(output: string): MemberView | undefined {
  try {
    const { members } = JSON.parse(output) as {
      members: Record<'name' | 'status' | 'addr', string>[];
    };
    return new Map(members.map(({ name, status, addr }) => [name, { status, address: addr }]));
  } catch {
    return undefined;
  }
}

async function readOutput(stream: NodeJS.ReadableStream): Promise<string> {
  const chunks: Buffer[] = [];
  let length = 0;
  for await (const chunk of stream) {
    length += chunk.length;
    if (length > mostOutputBytes) return '';
    chunks.push(chunk as Buffer);
  }
  return textOf(Buffer.concat(chunks));
}
