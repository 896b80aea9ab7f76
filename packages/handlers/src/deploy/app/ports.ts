// Which port each app of a node gets. See docs/reference/app-runtime.md, "Ports".

import { createHash } from 'node:crypto';
import { byCodePoint } from '@tserf/agent/experimental';
import { originOf, pathOn } from './health-path.js';
import { type AppOptions, type Layer, takesPort } from './options.js';

/**
 * Below the ports that systems use for outgoing connections, and those of Kubernetes. As many spare
 * ports follow.
 */
const portRange = { first: 23_000, count: 500 };

export interface PortUser {
  readonly name: string;
  readonly entry: Layer;
  /** The port that the app was last started with. */
  readonly activePort: number | undefined;
}

/**
 * Assigns ports to the apps that take one, unless their entry has one. An app keeps the port that
 * it was started with. Otherwise, its name decides where the search begins, so that nodes agree
 * without talking to each other. An app is missing from the result if no port is left.
 */
export async function assignPorts(
  apps: readonly PortUser[],
  isFree: (port: number) => Promise<boolean>,
): Promise<ReadonlyMap<string, number>> {
  const taken = new Set(
    apps.flatMap(({ entry, activePort }) => [entry.port, entry.spare_port, activePort]),
  );
  const assigned = new Map<string, number>();
  const isAvailable = async (port: number) => !taken.has(port) && (await isFree(port));

  async function choose({ name, activePort }: PortUser): Promise<number | undefined> {
    const candidates = candidatesFor(name);
    const kept = candidates.find(
      (port) => port === activePort || assignedSparePort(port) === activePort,
    );
    if (kept !== undefined) return kept;
    for (const port of candidates)
      if ((await isAvailable(port)) && (await isAvailable(assignedSparePort(port)))) return port;
    return undefined;
  }

  for (const app of apps.toSorted((one, other) => byCodePoint(one.name, other.name))) {
    if (!takesPort(app.entry) || app.entry.port !== undefined) continue;
    const port = await choose(app);
    taken.add(port);
    if (port !== undefined) assigned.set(app.name, port);
  }
  return assigned;
}

/** Returns the ports of an entry, or else an assigned port and its spare one. */
export function portsOf(
  entry: Layer,
  assigned: number | undefined,
): Pick<AppOptions, 'port' | 'spare_port'> {
  const { port, spare_port } = entry;
  if (port !== undefined || assigned === undefined || !takesPort(entry))
    return { port, spare_port };
  return { port: assigned, spare_port: assignedSparePort(assigned) };
}

/** Swaps an app's ports if `wanted` is the spare one, and points its health check there. */
export function onPort<T extends Pick<AppOptions, 'port' | 'spare_port' | 'health'>>(
  settings: T,
  wanted: number | undefined,
): T {
  const { port, spare_port, health } = settings;
  if (wanted === undefined || wanted !== spare_port) return settings;
  const path = pathOn(health, port);
  const moved = path && { health: { ...health, http: originOf(wanted) + path } };
  return { ...settings, port: wanted, spare_port: port, ...moved };
}

function assignedSparePort(port: number): number {
  return port + portRange.count;
}

function candidatesFor(app: string): number[] {
  const { first, count } = portRange;
  const start = createHash('sha256').update(app).digest().readUInt32BE();
  return Array.from({ length: count }, (_, index) => first + ((start + index) % count));
}
