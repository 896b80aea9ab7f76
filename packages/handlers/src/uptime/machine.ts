import { readFileSync } from 'node:fs';
import { cpus, loadavg, release, type, uptime } from 'node:os';
import { diskUsage, memoryUsage, plural } from '@tserf/agent/experimental';
import type { z } from '@tserf/agent/plugin';
import type { machineSchema, Usage } from './protocol.js';

/** All tserf packages share one version. */
const { version: tserf } = JSON.parse(
  readFileSync(new URL('../../package.json', import.meta.url), 'utf8'),
);

interface Figures {
  /** Returned when the payload is `json`. Times are in seconds, and sizes in bytes. */
  readonly json: object;
  readonly text: string;
}

type Measure = (diskPath: string) => Figures | Promise<Figures>;

/** The disk timeout is short, because other queries queue up behind a slow disk. */
const diskLimitMs = 1_000;

/** The measurement functions, keyed by query name. */
export const measures: Readonly<Record<string, Measure>> = {
  uptime() {
    const seconds = Math.floor(uptime());
    return { json: { uptime: seconds }, text: duration(seconds) };
  },
  load() {
    const load = loadavg();
    const cores = cpus().length;
    const text = `${load.map((value) => value.toFixed(2)).join(' ')} on ${cores} cores`;
    return { json: { load, cores }, text };
  },
  memory: async () => usage(await memoryUsage()),
  disk: async (path) => usage(await diskUsage(path, diskLimitMs)),
  versions() {
    const versions = { os: `${type()} ${release()}`, node: process.version, tserf };
    const text = `${versions.os}, Node.js ${versions.node}, tserf ${tserf}`;
    return { json: versions, text };
  },
};

/** Collects all metrics for `tserf top`. An unresponsive disk is omitted. */
export async function machine(diskPath: string): Promise<z.input<typeof machineSchema>> {
  const figures = Object.entries(measures).map(async ([name, measure]) => {
    try {
      const { json } = await measure(diskPath);
      return name === 'memory' || name === 'disk' ? { [name]: json } : json;
    } catch {
      return {};
    }
  });
  return Object.assign({}, ...(await Promise.all(figures)));
}

function usage({ used, total }: Usage): Figures {
  const percent = total === 0 ? 0 : Math.round((used / total) * 100);
  return {
    json: { used, total },
    text: `${gibibytes(used)} of ${gibibytes(total)} GiB used (${percent} %)`,
  };
}

function gibibytes(bytes: number): string {
  return (bytes / 2 ** 30).toFixed(1);
}

/** Formats a duration like the `uptime` command, as in `3 days 4:05`. */
function duration(seconds: number): string {
  const days = Math.floor(seconds / 86_400);
  const hours = Math.floor((seconds % 86_400) / 3_600);
  const minutes = String(Math.floor((seconds % 3_600) / 60)).padStart(2, '0');
  return `${days > 0 ? `${plural(days, 'day')} ` : ''}${hours}:${minutes}`;
}
