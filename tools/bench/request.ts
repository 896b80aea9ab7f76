import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';
import type { Benchmark, Figure } from './figures.ts';

const runs = 3;
const program = fileURLToPath(new URL('request-peer.mjs', import.meta.url));

/** What `request-peer.mjs` measures as the caller. */
interface Result {
  readonly latencyMs: number;
  readonly perSecond: number;
  /** Of both processes, at that rate. */
  readonly cpuMicros: number;
}

/**
 * Compares `Cluster.request`, with encryption, with plain `node:http` and keep-alive. One process
 * calls another on loopback: first back to back, and then with 32 calls in flight.
 */
export const request: Benchmark = async () => {
  const http: Result[] = [];
  const own: Result[] = [];
  for (let run = 0; run < runs; run += 1) {
    http.push(await measure('http'));
    own.push(await measure('tserf'));
  }
  const figure = (what: string, unit: string, key: keyof Result): Figure => ({
    what,
    unit,
    against: 'HTTP',
    base: http.map((result) => result[key]),
    tserf: own.map((result) => result[key]),
  });
  return [
    figure('request(), back to back: median latency', 'ms', 'latencyMs'),
    figure('request(), 32 in flight: rate', '/s', 'perSecond'),
    figure('request(), 32 in flight: CPU per call, both sides', 'µs', 'cpuMicros'),
  ];
};

async function measure(transport: 'http' | 'tserf'): Promise<Result> {
  // Without this process's options, the peers load the built package, as an application does.
  const start = (...args: string[]) => fork(program, [transport, ...args], { execArgv: [] });
  const responder = start();
  let caller: ChildProcess | undefined;
  try {
    caller = start(await nextMessage<string>(responder));
    return await nextMessage<Result>(caller);
  } finally {
    responder.kill();
    caller?.kill();
  }
}

async function nextMessage<T>(child: ChildProcess): Promise<T> {
  const exited = once(child, 'exit').then(([code]) => {
    throw new Error(`${program} exited with code ${code}`);
  });
  const [message] = await Promise.race([once(child, 'message'), exited]);
  return message;
}
