import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { programs } from '../test/needs.mjs';
import type { Benchmark, Figure } from './figures.ts';

const rounds = 3;
const program = join(import.meta.dirname, 'request-peer.mjs');

/** In the order in which they are shown. */
const peers = [
  { transport: 'nats', label: 'NATS' },
  { transport: 'moleculer', label: 'Moleculer' },
  { transport: 'https', label: 'HTTPS' },
] as const;

type Transport = 'tserf' | (typeof peers)[number]['transport'];

interface CallResult {
  readonly latencyMs: number;
  readonly perSecond: number;
  readonly cpuMicros: number;
}

interface StreamResult {
  readonly megabytesPerSecond: number;
  readonly peakMiB: number;
}

/** What `request-peer.mjs` prints for each row. */
interface Rows {
  readonly latency: CallResult;
  readonly small: CallResult;
  readonly typed: CallResult;
  readonly medium: CallResult;
  readonly large: CallResult;
  readonly stream: StreamResult;
}

/**
 * Compares `Cluster.request`, with encryption, with NATS and Moleculer, without encryption, and with
 * HTTPS. One process calls another on loopback, with bytes as payloads. `peers/` has the setup of
 * each transport, and `request-peer.mjs` runs one of them alone.
 *
 * - A typed call is an object that Zod validates on both sides: by hand, except with tserf.
 * - CPU time is that of the caller and the responder. The NATS server's isn't counted.
 * - Core NATS has no stream with flow control, so its reader requests one chunk after another, with
 *   eight in flight. Moleculer returns a `Readable`, and HTTPS a response body.
 * - A stream that takes more than 30 seconds is measured by what it moved in that time.
 */
export const request: Benchmark = async () => {
  const results: Record<Transport, Rows[]> = { tserf: [], nats: [], moleculer: [], https: [] };
  const transports: Transport[] = ['tserf', ...peers.map(({ transport }) => transport)];
  for (let round = 0; round < rounds; round += 1) {
    for (const transport of transports) {
      // `small` makes the most calls, so it goes first, and warms up the JIT for the others.
      const calls = await measure(transport, ['small', 'latency', 'typed', 'medium', 'large']);
      // The stream gets new processes, so that the peak memory is its own.
      const stream = await measure(transport, ['stream']);
      results[transport].push({ ...calls, ...stream });
    }
  }
  const figures = (what: string, unit: string, pick: (rows: Rows) => number): Figure[] =>
    peers.map(({ transport, label }) => ({
      what,
      unit,
      against: label,
      base: results[transport].map(pick),
      tserf: results.tserf.map(pick),
    }));
  return [
    figures(
      'request, 100 B, one at a time: median latency',
      'ms',
      (rows) => rows.latency.latencyMs,
    ),
    figures('request, 100 B, 32 in flight: rate', '/s', (rows) => rows.small.perSecond),
    figures(
      'request, 100 B, 32 in flight: CPU per call, no broker',
      'µs',
      (rows) => rows.small.cpuMicros,
    ),
    figures('typed call, 100 B, 32 in flight: rate', '/s', (rows) => rows.typed.perSecond),
    figures('request, 50 kB, 8 in flight: rate', '/s', (rows) => rows.medium.perSecond),
    figures('response of 1 MB, 4 in flight: rate', '/s', (rows) => rows.large.perSecond),
    figures('stream of 1 GB: throughput', 'MB/s', (rows) => rows.stream.megabytesPerSecond),
    figures("stream of 1 GB: reader's peak memory", 'MiB', (rows) => rows.stream.peakMiB),
  ].flat();
};

/** Says what to install, if anything. Debian's directory for the server is only on root's path. */
export function needsNatsServer(): string | undefined {
  if (existsSync('/usr/sbin/nats-server')) return undefined;
  return programs({ 'nats-server': 'nats-server' });
}

async function measure<Row extends keyof Rows>(
  transport: Transport,
  rows: readonly Row[],
): Promise<Pick<Rows, Row>> {
  const args = [program, transport, ...rows];
  // Without this process's options, the program loads the built package, as an application does.
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  const [output, [code, signal]] = await Promise.all([text(child.stdout), once(child, 'close')]);
  if (code !== 0) throw new Error(`${args.join(' ')} failed (${signal ?? code})`);
  return JSON.parse(output);
}
