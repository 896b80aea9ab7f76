import { OperationError, pause, throwIfAborted } from '@tserf/core/internal';
import type Docker from 'dockerode';
import type { Engine } from '../engine/engine.js';
import { statusOf } from '../engine/engine-error.js';
import { inParallel } from '../engine/in-parallel.js';
import type { Cluster, ClusterNode } from '../inventory/find.js';
import { type ClusterSettings, maxNodes, nodeName } from '../inventory/settings.js';
import { readSecrets, tokenVariable } from './secrets.js';

export const pollMs = 300;

/** Timeout for a command, so that a hung agent can't block the caller. */
const responseTimeoutMs = 15_000;

/** The number of containers to poll concurrently. */
export const pollConcurrency = 4;

/** Maximum output size, which is several times the size of the largest cluster's member list. */
const maxOutputBytes = 16 * 1_024 * 1_024;

/** One agent's member list, keyed by name. Addresses have the form `host:port`. */
export type MemberView = ReadonlyMap<string, { readonly status: string; readonly address: string }>;

/** The observed state of an agent. */
interface AgentState {
  /**
   * Result of the image's health check: `healthy`, `unhealthy` or `starting`; `undefined` if the
   * image has none.
   */
  readonly health: string | undefined;
  /** `undefined` if the agent doesn't respond. */
  readonly members: MemberView | undefined;
}

/**
 * Fetches an agent's member list by running the CLI in its container. An agent that exits during
 * the call counts as unresponsive. Rejects with the engine's error.
 */
export async function pollAgent(
  docker: Engine,
  { containerId }: Pick<ClusterNode, 'containerId'>,
  signal?: AbortSignal,
): Promise<AgentState> {
  const container = docker.getContainer(containerId);
  let health: string | undefined;
  const timeout = AbortSignal.timeout(responseTimeoutMs);
  const abortSignal = signal === undefined ? timeout : AbortSignal.any([timeout, signal]);
  try {
    const details = await container.inspect();
    health = details.State.Health?.Status;
    const output = await runAgentCommand(docker, details, ['members', '-format=json'], abortSignal);
    return { health, members: output === undefined ? undefined : viewOf(output) };
  } catch (error) {
    throwIfAborted(signal);
    // The engine returns these statuses if the container has been removed, has exited or is paused.
    const isGone = [404, 409, 500].includes(statusOf(error) ?? 0);
    if (timeout.aborted || isGone) return { health, members: undefined };
    throw error;
  }
}

/**
 * Runs a command such as `join` on an agent, and ignores its result. Rejects with the engine's
 * error.
 */
export async function runOnAgent(
  docker: Engine,
  { containerId }: Pick<ClusterNode, 'containerId'>,
  command: readonly string[],
): Promise<void> {
  const details = await docker.getContainer(containerId).inspect();
  await runAgentCommand(docker, details, command, AbortSignal.timeout(responseTimeoutMs));
}

/**
 * Runs a tserf or Serf command in the agent's container. Returns its output, or `undefined` if it
 * fails.
 */
async function runAgentCommand(
  docker: Engine,
  { Id, Path, Args, Config }: Docker.ContainerInspectInfo,
  command: readonly string[],
  abortSignal: AbortSignal,
): Promise<string | undefined> {
  const container = docker.getContainer(Id);
  const exec = await container.exec({
    Cmd: [...programOf([Path, ...Args]), ...command],
    Env: await authEnvironment(container, Config.Env),
    AttachStdout: true,
    abortSignal,
  });
  const output = await readOutput(await exec.start({ abortSignal }));
  return (await exec.inspect()).ExitCode === 0 ? output : undefined;
}

/**
 * Returns the environment variable with the RPC token, if the agent requires one. Unlike tserf,
 * Serf can't read the token from a file.
 */
async function authEnvironment(
  container: Docker.Container,
  environment: readonly string[] | null,
): Promise<string[]> {
  if (!environment?.includes(tokenVariable)) return [];
  const { rpcToken = '' } = (await readSecrets(container)) ?? {};
  return [`SERF_RPC_AUTH=${rpcToken}`];
}

/**
 * Returns the number of nodes that a cluster should have. This can exceed the number of containers,
 * because agents remember members whose containers were removed without a graceful leave. Rejects
 * with the engine's error.
 */
export async function expectedNodes(
  docker: Engine,
  { name, nodes, settings }: Cluster & { readonly settings: ClusterSettings },
  signal?: AbortSignal,
): Promise<number> {
  const running = nodes.filter(({ state }) => state === 'running');
  const agents = await inParallel(running, pollConcurrency, (node) =>
    pollAgent(docker, node, signal),
  );
  const isRemembered = (index: number) => {
    const member = nodeName(name, settings, index);
    return agents.some(({ members }) =>
      ['alive', 'failed'].includes(members?.get(member)?.status ?? ''),
    );
  };
  const last = nodes.at(-1)?.index ?? 1;
  for (let index = maxNodes; index > last; index--) if (isRemembered(index)) return index;
  return last;
}

/**
 * Waits until all `observers` know that `members` have left. Members that were killed couldn't
 * announce it, so they are force-left. Rejects with `OperationError` after `timeoutMs`.
 */
export async function waitForLeave(
  docker: Engine,
  observers: readonly ClusterNode[],
  members: readonly string[],
  { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal?: AbortSignal | undefined },
): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    const agents = await inParallel(observers, pollConcurrency, (node) =>
      pollAgent(docker, node, signal),
    );
    const present = members.filter((name) =>
      agents.some((agent) => ![undefined, 'left'].includes(agent.members?.get(name)?.status)),
    );
    const [first] = observers;
    if (present.length === 0 || first === undefined) return;
    if (performance.now() > deadline) {
      const seconds = Math.round(timeoutMs / 1_000);
      const text = `after ${seconds} s, not all agents know that these members have left: ${present.join(', ')}`;
      throw new OperationError('TIMEOUT', text);
    }
    for (const name of present) await runOnAgent(docker, first, ['force-leave', name]);
    await pause(pollMs, signal);
    throwIfAborted(signal);
  }
}

/** Returns the command line up to `agent`, without an init process such as `tini --`. */
export function programOf(command: readonly string[]): readonly string[] {
  const program = command.slice(0, Math.max(0, command.indexOf('agent')));
  return program.slice(program.lastIndexOf('--') + 1);
}

/**
 * Demultiplexes the output of a process without a TTY. The engine prefixes each frame with an
 * 8-byte header that ends with its length.
 */
export function textOf(output: Buffer): string {
  const pieces: Buffer[] = [];
  for (let at = 8; at <= output.length;) {
    const end = at + output.readUInt32BE(at - 4);
    pieces.push(output.subarray(at, end));
    at = end + 8;
  }
  return Buffer.concat(pieces).toString();
}

/**
 * Parses a member list. Returns `undefined` for any other output, since the image could contain
 * anything.
 */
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
    if (length > maxOutputBytes) return '';
    chunks.push(chunk as Buffer);
  }
  return textOf(Buffer.concat(chunks));
}
