// Which port each app of a node gets. See docs/plugins/deploy.md, "Ports".

import { createHash } from 'node:crypto';
import { byCodePoint } from '@tserf/agent/plugin';
import { kindOf, type Layer } from './options.js';

/** Below the ports that systems use for outgoing connections, and those of Kubernetes. */
const portRange = { first: 23_000, count: 500 };

export interface PortUser {
  readonly name: string;
  readonly entry: Layer;
  /** The port that the app was last started with. */
  readonly activePort: number | undefined;
}

/**
 * Assigns ports to the apps that tserf runs, unless their entry has one. An app keeps the port that
 * it was started with. Otherwise, its name decides where the search begins, so that nodes agree
 * without talking to each other. An app is missing from the result if no port is left.
 */
export async function assignPorts(
  apps: readonly PortUser[],
  isFree: (port: number) => Promise<boolean>,
): Promise<ReadonlyMap<string, number>> {
  const taken = new Set(apps.flatMap(({ entry, activePort }) => [entry.port, activePort]));
  const assigned = new Map<string, number>();

  async function choose({ name, activePort }: PortUser): Promise<number | undefined> {
    const candidates = candidatesFor(name);
    if (activePort !== undefined && candidates.includes(activePort)) return activePort;
    for (const port of candidates) if (!taken.has(port) && (await isFree(port))) return port;
    return undefined;
  }

  for (const app of apps.toSorted((one, other) => byCodePoint(one.name, other.name))) {
    if (kindOf(app.entry) !== 'run' || app.entry.port !== undefined) continue;
    const port = await choose(app);
    taken.add(port);
    if (port !== undefined) assigned.set(app.name, port);
  }
  return assigned;
}

function candidatesFor(app: string): number[] {
  const { first, count } = portRange;
  const start = createHash('sha256').update(app).digest().readUInt32BE();
  return Array.from({ length: count }, (_, index) => first + ((start + index) % count));
}
