import { randomUUID } from 'node:crypto';
import { errorCode, pause } from '@tserf/agent/experimental';
import {
  CommandError,
  type Io,
  printLine,
  type Result,
  type RpcClient,
  showValue,
} from '@tserf/command';
import { alignColumns, countNodes, didYouMean } from '@tserf/command/experimental';
import { progressBar } from '@tserf/command/terminal';
import { readStatus } from '../client/requests.js';
import type { RolloutKind } from '../protocol/kind.js';
import type { Progress } from '../protocol/progress.js';
import type { EngineRequests } from '../protocol/requests.js';
import { similarResourceHint } from '../protocol/similar-resource.js';
import type { Status } from '../protocol/status.js';
import { isInSync, syncOf } from '../protocol/sync.js';
import type { StatusDetails } from './definition.js';
import { statusJson } from './json.js';
import { outputLines, pauseText, shortId, stopText } from './progress-text.js';
import { requestsVia, type Submitter } from './submit.js';

type NodeStatus = Status[number]['nodes'][number];

/**
 * Reads the status, including the output of failed reconciliations if the client has permission to
 * see it.
 */
export function askStatus(
  client: RpcClient,
  kind: RolloutKind,
  resource?: string,
): Promise<Status> {
  const requests = requestsVia(client, kind);
  return readStatus(requests.statusWithOutput, resource).catch((error) => {
    if (errorCode(error) !== 'REFUSED') throw error;
    return readStatus(requests.status, resource);
  });
}

/** Reads the state of one resource on each node. */
export async function askNodeStatuses(client: RpcClient, kind: RolloutKind, resource: string) {
  const status = await readStatus(requestsVia(client, kind).status, resource);
  return status.flatMap(({ nodes }) => nodes);
}

/**
 * Returns a review that prints the nodes' warnings. An operator restarts to apply settings, and has
 * to learn if one of them had no effect.
 */
export function printingWarnings({ options: { context, kind, resource } }: Submitter) {
  return async (progress: Progress, client: RpcClient): Promise<Progress> => {
    // The result of the restart stands even if the status is unavailable.
    const nodes = await askNodeStatuses(client, kind, resource).catch(() => []);
    for (const warning of new Set(nodes.flatMap((node) => node.warning ?? []))) {
      const names = nodes.filter((node) => node.warning === warning).map(({ name }) => name);
      const where = names.length === 1 ? names[0] : countNodes(names.length);
      printLine(context.io.stderr, showValue(`Warning on ${where}: ${warning}`));
    }
    return progress;
  };
}

/** How many times to ask an unresponsive member to verify its files before giving up. */
const verifyTries = 3;

/**
 * Asks all members to verify their installed files, and resolves when they have finished.
 *
 * @throws {CommandError} If a member does not respond. Otherwise, its unverified status would be
 *   mistaken for a verified one.
 */
export async function verifyAll(
  requests: EngineRequests,
  resource: string | undefined,
  { stderr }: Io,
): Promise<void> {
  const progress = progressBar(stderr);
  const id = randomUUID();
  try {
    for (let misses = 0; ; await pause(100)) {
      const { running, silent, mismatch } = await requests.verify({ resource, id });
      if (running.count + silent.count === 0) return;
      progress.show(`Verifying on ${countNodes(running.count + silent.count)}`);
      if (running.count === 0) misses += 1;
      if (misses === verifyTries)
        throw new CommandError(
          showValue(mismatch ?? `no response from ${silent.names.join(', ')}`),
        );
    }
  } finally {
    progress.clear();
  }
}

/** Returns instructions for each paused rollout, by resource. */
export async function askPauses(
  client: RpcClient,
  kind: RolloutKind,
  status: Status,
): Promise<ReadonlyMap<string, string>> {
  const pauses = new Map<string, string>();
  for (const { resource, nodes } of status) {
    const rollout = syncOf(nodes).leasedTo;
    if (rollout === undefined) continue;
    // Ignore errors, since the client may lack permission to read the progress or the coordinator
    // may be dead. The status can still be shown without the instructions.
    const progress = await requestsVia(client, kind)
      .progress({ ...rollout, offset: 0 })
      .catch(() => null);
    const text = progress && pauseText(progress, kind);
    if (text) pauses.set(resource, text);
  }
  return pauses;
}

/**
 * Checks that a user-specified resource exists, so that a misspelled name is not reported as
 * healthy.
 *
 * @throws {CommandError} If no node accepts the resource.
 */
export async function requireKnown(
  client: RpcClient,
  kind: RolloutKind,
  resource: string,
  status: Status,
): Promise<void> {
  if (status.length > 0) return;
  throw new CommandError(`no node has ${resource}${await resourceHint(client, kind, resource)}`);
}

/**
 * Returns the end of an error message that suggests a similar resource for a misspelled one, or an
 * empty string. Never rejects, because that would hide the error.
 */
export async function resourceHint(
  client: RpcClient,
  kind: RolloutKind,
  resource: string,
): Promise<string> {
  const known = (await askStatus(client, kind).catch(() => [])).map((each) => each.resource);
  if (known.includes(resource)) return '';
  return similarResourceHint(resource, known) || didYouMean(resource, known);
}

/**
 * Formats the output of `status`, for one resource or for all. The exit code is 1 unless every node
 * is in sync or in maintenance.
 */
export function statusResult(
  all: Status,
  resource: string | undefined,
  pauses: ReadonlyMap<string, string>,
  details?: StatusDetails,
): Result {
  const status = all
    .map((each) => ({ ...each, nodes: each.nodes.filter(isInvolved) }))
    .filter(({ nodes }) => nodes.length > 0);
  const none =
    resource === undefined
      ? 'Nothing has been rolled out to the live nodes yet'
      : `No node has ${showValue(resource)}`;
  return {
    text:
      status.map((each) => resourceText(each, pauses.get(each.resource), details)).join('\n\n') ||
      none,
    json: statusJson(status, details),
    exitCode: status.every(({ nodes }) =>
      nodes.every((node) => node.isInMaintenance || isInSync(node)),
    )
      ? 0
      : 1,
  };
}

function resourceText(
  { resource, nodes }: Status[number],
  pause: string | undefined,
  details: StatusDetails | undefined,
): string {
  const rollout = syncOf(nodes).leasedTo;
  const noun =
    nodes.find(({ action }) => action === 'restart' || action === 'start')?.action ?? 'rollout';
  const state =
    rollout === undefined
      ? syncText(nodes)
      : `${rollout.coordinator} is coordinating ${noun} ${shortId(rollout.rollout)}`;
  const rows = alignColumns(nodes.map(rowOf)).split('\n');
  const lines = nodes.flatMap(({ name, output }, index) => [
    rows[index],
    ...outputLines(output),
    ...(details?.(resource, name).lines ?? []).map((line) => `    ${showValue(line)}`),
  ]);
  return [showValue(`${resource}: ${state}`), ...lines, ...(pause ? [pause] : [])]
    .join('\n')
    .replace(/ +$/gm, '');
}

function syncText(nodes: readonly NodeStatus[]): string {
  const { inSync, total, stop } = syncOf(nodes);
  const sync = `in sync on ${inSync} of ${countNodes(total)}`;
  if (stop === undefined) return sync;
  const stopped = nodes.filter((node) => node.stop).length;
  const where = stopped === total ? '' : ` on ${countNodes(stopped)}`;
  return `${stopText(stop)}${where}, ${sync}`;
}

/** Says how a node differs from its desired state, unless it simply runs the desired version. */
function desireText({ version, desired, stop, isCurrent, leasedTo }: NodeStatus) {
  if (stop !== undefined && isCurrent) return 'stopped';
  if (isCurrent || leasedTo !== undefined) return undefined;
  if (stop !== undefined) return 'desired: stopped';
  return desired === version ? undefined : `desired: ${desired}`;
}

function rowOf(node: NodeStatus): string[] {
  const { name, version = '-', phase, problem, warning } = node;
  const maintenance = node.isInMaintenance ? 'in maintenance' : undefined;
  const port = node.port === undefined ? undefined : `port ${node.port}`;
  const notes = [port, maintenance, desireText(node), phase ?? problem, warning].filter(Boolean);
  return [`  ${name}`, version, notes.join('; ')].map(showValue);
}

/** Filters out nodes that would accept the resource, but neither have it nor should have it. */
function isInvolved({ version, desired, phase, leasedTo, isCurrent }: NodeStatus): boolean {
  return !isCurrent || (version ?? desired ?? phase ?? leasedTo) !== undefined;
}
