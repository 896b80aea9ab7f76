import { createInterface } from 'node:readline';
import { PassThrough } from 'node:stream';
import { OperationError } from '@tserf/core/internal';
import type { Engine } from '../engine/engine.js';
import type { ClusterNode } from '../inventory/find.js';

/** A change in a member's status, as observed by one agent. */
export interface Sighting {
  /** Name of the observing agent. */
  readonly observer: string;
  readonly member: string;
  /** `suspect` means that a ping went unanswered. The other values are member statuses. */
  readonly status: 'suspect' | 'failed' | 'left' | 'alive';
}

const statuses: Readonly<Record<string, Sighting['status']>> = {
  Failed: 'failed',
  Leave: 'left',
  Join: 'alive',
};

/**
 * Follows the agents' logs and reports status changes as they happen. Polling would add load to the
 * agents and miss short failures. Requires a log level of INFO or lower. `onLoss` is called if a
 * log is cut off.
 */
export async function followSightings(
  docker: Engine,
  nodes: readonly ClusterNode[],
  onSighting: (sighting: Sighting) => void,
  onLoss: (error: OperationError) => void,
  signal: AbortSignal,
): Promise<void> {
  const follow = async ({ name, containerId }: ClusterNode) => {
    const options = { stdout: true, stderr: true, tail: 0, abortSignal: signal };
    const log = await docker.getContainer(containerId).logs({ ...options, follow: true });
    const text = new PassThrough();
    docker.modem.demuxStream(log, text, text);
    log.on('close', () => text.end());
    // The log of a container that stops ends without an error.
    log.on('error', (cause) => {
      const message = `lost the connection to the log of ${name}, so the result would be incomplete`;
      if (!signal.aborted) onLoss(new OperationError('UNREACHABLE', message, { cause }));
    });
    createInterface({ input: text }).on('line', (line) => {
      const seen = readSighting(line);
      if (seen !== undefined) onSighting({ observer: name, ...seen });
    });
  };
  await Promise.all(nodes.map(follow));
}

/** Parses a tserf or Serf log line. */
export function readSighting(line: string): Omit<Sighting, 'observer'> | undefined {
  const [, event = '', member] = /serf: EventMember(Failed|Leave|Join): (\S+)/.exec(line) ?? [];
  const status = statuses[event];
  if (status !== undefined && member !== undefined) return { member, status };
  const [, suspect] = /memberlist: Suspect (\S+) has failed, no acks/.exec(line) ?? [];
  return suspect === undefined ? undefined : { member: suspect, status: 'suspect' };
}
