import { cpuUsage } from 'node:process';
import { getHeapStatistics } from 'node:v8';
import type { Random } from '../../src/swim/random.js';
import { seeded } from '../swim/engine-under-test.js';
import { below, mutate } from './mutate.js';
import type { Take, Target } from './targets.js';

export interface FuzzOptions {
  readonly seed: number;
  /** The run stops after this many inputs, or when `isOver` returns true. */
  readonly inputs: number;
  readonly isOver?: () => boolean;
  /** The corpus of earlier runs. */
  readonly corpus?: readonly Uint8Array[];
}

export interface FuzzResult {
  readonly inputs: number;
  /** For each effect that none of the seeds produces, the shortest input that produces it. */
  readonly corpus: readonly Uint8Array[];
  readonly finding: Finding | undefined;
}

/** An input that violated an invariant, preceded by the inputs needed to reproduce it. */
export interface Finding {
  readonly problem: string;
  readonly inputs: readonly Uint8Array[];
}

/** Number of inputs fed to each instance. This is enough to fill a node's queues. */
const sessionInputs = 1_000;
/** The CPU time limit per input on a fast machine. More would block the engine for too long. */
const stallMs = 50;
/**
 * The memory limit per input. The largest state on a stream is 40 MiB, and it is held in both
 * compressed and decompressed form.
 */
const memoryLimitBytes = 100 * 1024 * 1024;
/** Maximum number of distinct effects for which inputs are kept. */
const effectLimit = 200;
/** The time budget for minimizing a finding. */
const minimizeMs = 20_000;

/**
 * Feeds inputs to a target until one violates an invariant. The same options produce the same
 * inputs.
 */
export async function fuzz(target: Target, options: FuzzOptions): Promise<FuzzResult> {
  const random = seeded(options.seed);
  const known = [...target.seeds, ...(options.corpus ?? [])];
  const unchanged = [...known];
  const shortest = new Map<string, Uint8Array>();
  let inputs = 0;
  let finding: Finding | undefined;
  while (finding === undefined && inputs < options.inputs && !options.isOver?.()) {
    const take = target.create();
    const session: Uint8Array[] = [];
    while (session.length < sessionInputs && inputs < options.inputs) {
      const input = unchanged.pop() ?? target.generate?.(random) ?? changed(known, random);
      session.push(input);
      inputs += 1;
      const { effect, problem } = await attempt(take, input);
      if (problem !== undefined) {
        finding = await reproduced(target, session);
        break;
      }
      const kept = shortest.get(effect);
      if (kept === undefined ? shortest.size < effectLimit : input.length < kept.length) {
        shortest.set(effect, input);
        known.push(input);
      }
    }
  }
  const seeds = new Set(target.seeds);
  const corpus = [...unchanged, ...shortest.values()].filter((input) => !seeds.has(input));
  return { inputs, corpus, finding };
}

/** Feeds the inputs to a new instance of the target and returns the failure, if any. */
export async function problemOf(
  target: Target,
  inputs: readonly Uint8Array[],
): Promise<string | undefined> {
  const take = target.create();
  for (const input of inputs) {
    const { problem } = await attempt(take, input);
    if (problem !== undefined) return problem;
  }
  return undefined;
}

async function attempt(
  take: Take,
  input: Uint8Array,
): Promise<{ readonly effect: string; readonly problem: string | undefined }> {
  const heldBytes = getHeapStatistics().external_memory;
  const before = cpuUsage();
  try {
    const effect = await take(input);
    const tookMs = cpuMsSince(before);
    if (tookMs > stallMs && tookMs > referenceWorkMs())
      return { effect, problem: `took ${Math.round(tookMs)} ms of CPU time` };
    const bytes = getHeapStatistics().external_memory - heldBytes;
    const problem = bytes > memoryLimitBytes ? `allocated ${bytes} bytes` : undefined;
    return { effect, problem };
  } catch (error) {
    return { effect: '', problem: error instanceof Error ? `${error.stack}` : String(error) };
  }
}

/** Times fixed work of the order of `stallMs`, so that the limit grows on a slow machine. */
function referenceWorkMs(): number {
  const before = cpuUsage();
  new Float64Array(500_000).map((_, index) => Math.sin(index)).sort();
  return cpuMsSince(before);
}

function cpuMsSince(before: NodeJS.CpuUsage): number {
  const { user, system } = cpuUsage(before);
  return (user + system) / 1_000;
}

/**
 * Minimizes a finding. Returns `undefined` if the finding doesn't reproduce, in which case it was
 * only caused by a busy machine.
 */
async function reproduced(
  target: Target,
  session: readonly Uint8Array[],
): Promise<Finding | undefined> {
  const untilMs = performance.now() + minimizeMs;
  const fails = async (inputs: readonly Uint8Array[]) => {
    for (let attempts = 0; attempts < 3; attempts += 1) {
      if ((await problemOf(target, inputs)) === undefined) return false;
    }
    return true;
  };
  if (!(await fails(session))) return undefined;

  const inputs = await shortened(session, untilMs, fails);
  const before = inputs.slice(0, -1);
  const last = await shortened([...(inputs.at(-1) ?? [])], untilMs, (bytes) =>
    fails([...before, Uint8Array.from(bytes)]),
  );
  const shortest = [...before, Uint8Array.from(last)];
  return { problem: (await problemOf(target, shortest)) ?? 'fails now and then', inputs: shortest };
}

/**
 * Shrinks a failing list by removing chunks, largest first, as long as the remaining list still
 * fails.
 */
async function shortened<T>(
  list: readonly T[],
  untilMs: number,
  fails: (list: readonly T[]) => Promise<boolean>,
): Promise<readonly T[]> {
  let shortest = list;
  for (let size = list.length >> 1; size > 0; size >>= 1) {
    for (let at = 0; at < shortest.length;) {
      if (performance.now() > untilMs) return shortest;
      const shorter = shortest.toSpliced(at, size);
      if (await fails(shorter)) shortest = shorter;
      else at += size;
    }
  }
  return shortest;
}

function changed(known: readonly Uint8Array[], random: Random): Uint8Array {
  const pick = () => known[below(known.length, random)] as Uint8Array;
  return mutate(pick(), pick(), random);
}
