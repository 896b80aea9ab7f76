import type { ProfileName } from '@tserf/core/pure';
import type { NetworkCounters } from '../network/network.js';
import { Simulation } from '../run/simulation.js';
import type { Delivery, Observation } from '../scenario/result.js';
import { nodeNames } from '../scenario/scenario.js';

/** A cluster to simulate. */
export interface Plan {
  readonly nodes: number;
  /** Number of nodes that join later, all at the same time. Must be less than `nodes`. */
  readonly join: number;
  readonly profile: ProfileName;
  /** The packet loss rate, from 0 to 1. */
  readonly loss: number;
  /** The one-way latency in milliseconds. */
  readonly latencyMs: number;
  /** Number of user events to send, at one per second. */
  readonly events: number;
  /** Number of nodes to kill at the same time. Must be less than `nodes`. */
  readonly kill: number;
  readonly seed: number;
}

/** The phases of a forecast, in the order in which they run. */
export type Phase = 'idle' | 'joining' | 'events' | 'failures';

/** The predicted behavior of a cluster. */
export interface Forecast {
  /** The time from the start of a new node until each other node lists it. */
  readonly joins: Spread;
  /** The time from sending an event until each node delivers it. */
  readonly events: Spread;
  /** The time from killing a node until each other node reports it as failed. */
  readonly failures: Spread;
  /** Number of times a live node was reported as failed. */
  readonly falseFailures: number;
  readonly traffic: Readonly<Partial<Record<Phase, Traffic>>>;
  /** The total simulated time. */
  readonly clusterMs: number;
}

const idleMs = 10_000;
const eventIntervalMs = 1_000;
/** The mean random jitter, as a fraction of the latency. */
const jitterShare = 0.3;
/** How long a phase waits for stragglers. */
const phaseTimeoutMs = 180_000;

/**
 * Simulates a cluster in four phases: the nodes idle, some join, events are sent, and some are
 * killed. This blocks the calling thread; `runForecast` uses a worker instead.
 *
 * @param onPhase Called at the start of each phase.
 * @throws {Error} If a node throws, which would be a bug.
 */
export function forecast(plan: Plan, onPhase: (phase: Phase) => void = () => undefined): Forecast {
  return new Run(plan, onPhase).run();
}

class Run {
  readonly #plan: Plan;
  readonly #onPhase: (phase: Phase) => void;
  readonly #simulation: Simulation;
  readonly #names: readonly string[];
  readonly #newcomers: ReadonlySet<string>;
  #joinedMs = 0;
  #running: number;
  readonly #joinsMs: number[] = [];
  readonly #sentMs = new Map<string, number>();
  readonly #deliveriesMs: number[] = [];
  readonly #killed = new Set<string>();
  #killedMs = 0;
  readonly #failuresMs: number[] = [];
  #falseFailures = 0;
  /** False failure reports, as "node member" pairs. */
  readonly #wronglyFailed = new Set<string>();
  readonly #traffic: Partial<Record<Phase, Traffic>> = {};

  constructor(plan: Plan, onPhase: (phase: Phase) => void) {
    const { nodes, profile, loss, latencyMs, seed } = plan;
    this.#plan = plan;
    this.#onPhase = onPhase;
    this.#names = nodeNames(nodes);
    this.#running = nodes - plan.join;
    this.#newcomers = new Set(this.#names.slice(nodes - plan.join));
    const network = { loss, latencyMs, jitterMs: jitterShare * latencyMs };
    const scenario = {
      name: 'forecast',
      nodes,
      profile,
      network,
      // The forecast is for agents, which don't ask to be watched by default.
      crashWatch: false,
      runMs: 0,
      record: [],
      isChecked: false,
    };
    this.#simulation = new Simulation(scenario, seed, {
      memberEvent: (event) => this.#memberEvent(event),
      delivery: (delivery) => this.#delivered(delivery),
    });
  }

  run(): Forecast {
    const { nodes, join, events, kill } = this.#plan;
    const pairs = join * (nodes - 1);
    const deliveries = events * nodes;
    const reports = kill * (nodes - kill);
    this.#simulation.startFormed(this.#names.slice(0, nodes - join));
    this.#phase('idle', idleMs, () => true);
    this.#join();
    this.#phase('joining', 0, () => this.#joinsMs.length >= pairs);
    this.#sendEvents();
    this.#phase('events', events * eventIntervalMs, () => this.#deliveriesMs.length >= deliveries);
    this.#kill();
    this.#phase('failures', 0, () => this.#failuresMs.length >= reports);
    return {
      joins: spreadOf(this.#joinsMs, pairs),
      events: spreadOf(this.#deliveriesMs, deliveries),
      failures: spreadOf(this.#failuresMs, reports),
      falseFailures: this.#falseFailures,
      traffic: this.#traffic,
      clusterMs: this.#simulation.time.nowMs,
    };
  }

  /**
   * Runs for at least `minMs`, and then until `isDone`. It advances a second at a time, which
   * covers whole protocol intervals.
   */
  #phase(phase: Phase, minMs: number, isDone: () => boolean): void {
    if (minMs === 0 && isDone()) return;
    this.#onPhase(phase);
    const { time, network, checks } = this.#simulation;
    const startMs = time.nowMs;
    const before = { ...network.counters };
    for (let forMs = 0; forMs < minMs || !isDone(); forMs += 1_000) {
      if (forMs >= minMs + phaseTimeoutMs) break;
      this.#simulation.runUntil(time.nowMs + 1_000);
      const [violation] = checks.violations;
      if (violation !== undefined) throw new Error(`${violation.rule}: ${violation.detail}`);
    }
    const seconds = (time.nowMs - startMs) / 1_000;
    this.#traffic[phase] = trafficBetween(before, network.counters, this.#running, seconds);
  }

  #join(): void {
    const { time } = this.#simulation;
    this.#joinedMs = time.nowMs;
    this.#running += this.#plan.join;
    for (const node of this.#newcomers)
      this.#simulation.plan([{ atMs: time.nowMs, do: 'start', node }]);
  }

  #sendEvents(): void {
    const { random, time } = this.#simulation;
    const from = random.fork(11);
    for (let index = 0; index < this.#plan.events; index += 1) {
      const atMs = time.nowMs + index * eventIntervalMs;
      const name = `event-${index + 1}`;
      this.#sentMs.set(name, atMs);
      this.#simulation.plan([{ atMs, do: 'event', node: from.pick(this.#names), name }]);
    }
  }

  #kill(): void {
    const { random, time } = this.#simulation;
    this.#killedMs = time.nowMs;
    this.#running -= this.#plan.kill;
    for (const node of random.fork(12).sample(this.#names, this.#plan.kill)) {
      this.#killed.add(node);
      this.#simulation.plan([{ atMs: time.nowMs, do: 'crash', node, silent: true }]);
    }
  }

  #memberEvent({ atMs, node, type, member }: Observation): void {
    const pair = `${node} ${member}`;
    if (type === 'member-join') {
      const isReturn = this.#wronglyFailed.delete(pair);
      if (!isReturn && node !== member && this.#newcomers.has(member))
        this.#joinsMs.push(atMs - this.#joinedMs);
    } else if (type !== 'member-failed') return;
    else if (this.#killed.has(member)) this.#failuresMs.push(atMs - this.#killedMs);
    else {
      this.#falseFailures += 1;
      this.#wronglyFailed.add(pair);
    }
  }

  #delivered({ atMs, name }: Delivery): void {
    this.#deliveriesMs.push(atMs - (this.#sentMs.get(name) ?? atMs));
  }
}

/** How quickly something propagated to its receivers. Times are in milliseconds. */
export interface Spread {
  /** The number of expected receivers, and how many of them were never reached. */
  readonly expected: number;
  readonly missed: number;
  /**
   * When 50%, 99% and 100% of the receivers had been reached, or `undefined` if that never
   * happened.
   */
  readonly p50Ms: number | undefined;
  readonly p99Ms: number | undefined;
  readonly allMs: number | undefined;
  /**
   * The fraction reached after each of 50 equal time steps. The last step ends at the last
   * delivery.
   */
  readonly curve: { readonly stepMs: number; readonly shares: readonly number[] };
}

const curveSteps = 50;

/** Summarizes the propagation delays for `expected` receivers. */
export function spreadOf(delaysMs: readonly number[], expected: number): Spread {
  const sorted = Float64Array.from(delaysMs).sort();
  const after = (share: number) => sorted[Math.ceil(share * expected) - 1];
  const lastMs = sorted.at(-1) ?? 0;
  const shares: number[] = [];
  let reached = 0;
  for (let step = 1; step <= curveSteps; step += 1) {
    const untilMs = (lastMs * step) / curveSteps;
    while (reached < sorted.length && (sorted[reached] as number) <= untilMs) reached += 1;
    shares.push(reached / Math.max(1, expected));
  }
  return {
    expected,
    missed: expected - sorted.length,
    p50Ms: after(0.5),
    p99Ms: after(0.99),
    allMs: after(1),
    curve: { stepMs: lastMs / curveSteps, shares },
  };
}

/**
 * The average traffic sent per node during one phase. Byte counts exclude UDP, TCP and IP headers.
 */
export interface Traffic {
  readonly seconds: number;
  readonly packetsPerSecond: number;
  readonly packetBytesPerSecond: number;
  /** Push/pull traffic. */
  readonly streamBytesPerSecond: number;
}

function trafficBetween(
  before: Readonly<NetworkCounters>,
  after: Readonly<NetworkCounters>,
  nodes: number,
  seconds: number,
): Traffic {
  const rate = (counter: keyof NetworkCounters) =>
    (after[counter] - before[counter]) / nodes / seconds;
  return {
    seconds,
    packetsPerSecond: rate('sent'),
    packetBytesPerSecond: rate('bytes'),
    streamBytesPerSecond: rate('streamBytes'),
  };
}
