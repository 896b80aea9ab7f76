import { createInterface } from 'node:readline';
import { PassThrough } from 'node:stream';
import type Docker from 'dockerode';
import type { ClusterNode } from '../inventory/find.js';

/** What one agent has noticed about a member of its cluster. */
export interface Sighting {
  /** The agent. */
  readonly observer: string;
  readonly member: string;
  /** `suspect`: a ping was not answered. The others are the states in the list of members. */
  readonly status: 'suspect' | 'failed' | 'left' | 'alive';
}

const statuses: Readonly<Record<string, Sighting['status']>> = {
  Failed: 'failed',
  Leave: 'left',
  Join: 'alive',
};

/**
 * Follows the logs of agents, and reports what they notice from now on, at the moment when they notice it. Asking them would cost
 * them time, and miss short failures. It does not work if they log only warnings.
 */
export async function followSightings(
  docker: Docker,
  nodes: readonly ClusterNode[],
  onSighting: (sighting: Sighting) => void,
  signal: AbortSignal,
): Promise<void> {
  const follow = async ({ name, containerId }: ClusterNode) => {
    const options = { stdout: true, stderr: true, tail: 0, abortSignal: signal };
    const log = await docker.getContainer(containerId).logs({ ...options, follow: true });
    const text = new PassThrough();
    docker.modem.demuxStream(log, text, text);
    // The signal ends it with an error.
    log.on('error', () => {}).on('close', () => text.end());
    createInterface({ input: text }).on('line', (line) => {
      const seen = readSighting(line);
      if (seen !== undefined) onSighting({ observer: name, ...seen });
    });
  };
  await Promise.all(nodes.map(follow));
}

/** Reads a line of the log of tserf or Serf. */
export function readSighting(line: string): Omit<Sighting, 'observer'> | undefined {
  const [, event = '', member] = /serf: EventMember(Failed|Leave|Join): (\S+)/.exec(line) ?? [];
  const status = statuses[event];
  if (status !== undefined && member !== undefined) return { member, status };
  const [, suspect] = /memberlist: Suspect (\S+) has failed, no acks/.exec(line) ?? [];
  return suspect === undefined ? undefined : { member: suspect, status: 'suspect' };
}
