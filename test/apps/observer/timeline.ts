import type { Episode, Fault } from './episode.ts';

/** Everything that the observer did and saw. */
export interface Timeline {
  /** The nodes that run the app. */
  readonly servers: readonly string[];
  /** The node that runs the load balancer. It may be one of the servers. */
  readonly balancer: string;
  readonly episodes: readonly PlayedEpisode[];
  /** In the order in which they were sent. */
  readonly visits: readonly Visit[];
  readonly statuses: readonly StatusSample[];
}

export interface Span {
  readonly startMs: number;
  readonly endMs: number;
}

/** It ends when the site has settled, or has run out of time to do so. */
export interface PlayedEpisode extends Episode, Span {
  readonly via: string;
  readonly output?: Output | undefined;
  /** These two are missing if the command exited before the disturbance was due. */
  readonly cancel?: Output;
  readonly fault?: Fault & Span;
}

/** What a command told the operator. */
export interface Output extends Span {
  readonly exitCode: number;
  /** The `result` of a rollout. Missing if none has started. */
  readonly result?: string | undefined;
  readonly nodes: readonly { name: string; state: string; reason?: string | null }[];
  readonly message: string;
}

/** One HTTP request. It has either an answer or an error. */
export interface Visit {
  readonly atMs: number;
  /** A server, or `entrance`. */
  readonly to: string;
  readonly answer?: Instance;
  readonly error?: string;
  /** Set if the error came from the app. */
  readonly failedIn?: Instance;
}

/** Where visitors go: to the load balancer. */
export const entrance = 'entrance';

/** What a web process says about itself. The optional fields exist only under systemd. */
export interface Instance {
  readonly node: string;
  readonly version: string;
  readonly startedMs: number;
  readonly secret?: string;
  readonly setting?: string;
  /** The version and the secret of the node's worker. Empty if none is working. */
  readonly worker?: string;
}

/** One run of `tserf status`. */
export interface StatusSample extends Span {
  readonly via: string;
  readonly exitCode: number;
  readonly headline: string;
  /** How many nodes are said to serve the app. */
  readonly serving: number;
  /** `down` includes maintenance, and `up` all that is neither that nor `unknown`. */
  readonly verdict: 'up' | 'down' | 'unknown';
  readonly isRollingOut: boolean;
}

/**
 * Returns the visits to a node. The checks call this for every episode, and nothing is recorded
 * while they run, so it must not read all visits of a long run.
 */
export function visitsTo({ visits }: Timeline, node: string, span?: Span): Visit[] {
  const { startMs = 0, endMs = Infinity } = span ?? {};
  const first = countWhile(visits, ({ atMs }) => atMs < startMs);
  const end = countWhile(visits, ({ atMs }) => atMs <= endMs);
  return visits.slice(first, end).filter(({ to }) => to === node);
}

/** Finds how many visits are early enough, by binary search. */
function countWhile(visits: readonly Visit[], isEarly: (visit: Visit) => boolean): number {
  let low = 0;
  let high = visits.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    const visit = visits[middle];
    if (visit !== undefined && isEarly(visit)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Whether a process of the app has handled the request, successfully or not. */
export function isFromApp({ answer, failedIn }: Visit): boolean {
  return (answer ?? failedIn) !== undefined;
}

/** Returns the spans in which all of these visits failed. */
export function outagesIn(visits: readonly Visit[]): Span[] {
  const outages: Span[] = [];
  let startMs: number | undefined;
  for (const [index, { atMs, answer }] of visits.entries()) {
    startMs = answer ? undefined : (startMs ?? atMs);
    if (startMs !== undefined && visits[index + 1]?.error === undefined)
      outages.push({ startMs, endMs: atMs });
  }
  return outages;
}

export function overlap(one: Span | undefined, other: Span): boolean {
  return one !== undefined && one.startMs <= other.endMs && one.endMs >= other.startMs;
}

export function lengthMs({ startMs, endMs }: Span): number {
  return endMs - startMs;
}

export function seconds(ms: number): string {
  return `${(ms / 1_000).toFixed(1)} s`;
}
