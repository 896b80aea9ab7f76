import type { ProfileName } from '@tserf/core/pure';
import type { NetworkCounters } from '../network/network.js';
import { Simulation } from '../run/simulation.js';
import type { Delivery, Observation } from '../scenario/result.js';
import { nodeNames } from '../scenario/scenario.js';

/** A cluster to simulate. */
export interface Plan {
  readonly nodes: number;
  /** Nodes that join the others later, at the same time. Fewer than all. */
  readonly join: number;
  readonly profile: ProfileName;
  /** The share of lost packets, from 0 to 1. */
  readonly loss: number;
  /** The time that a packet takes in one direction, in milliseconds. */
  readonly latencyMs: number;
  /** User events that are sent, one each second. */
  readonly events: number;
  /** Nodes that are killed at the same time, fewer than all. */
  readonly kill: number;
  readonly seed: number;
}

export type Phase = 'idle' | 'joining' | 'events' | 'failures';

/** What a cluster of this size does. */
export interface Forecast {
  /** From the start of a new node until another one lists it. */
  readonly joins: Spread;
  /** From sending an event until a node delivers it. */
  readonly events: Spread;
  /** From killing a node until another one reports it as failed. */
  readonly failures: Spread;
  /** Reports of a failure of a node that was alive. */
  readonly falseFailures: number;
  readonly traffic: Readonly<Partial<Record<Phase, Traffic>>>;
  /** The simulated time. */
  readonly clusterMs: number;
}

const idleMs = 10_000;
const eventIntervalMs = 1_000;
/** Packets are delayed by a random time in addition, on average by this share of the latency. */
const jitterShare = 0.3;
/** How long a phase waits for the last node that was not reached. */
const patienceMs = 180_000;

/**
 * Simulates a cluster: its nodes are idle, some join, events are sent, and some nodes are killed. `began` is called at the
 * start of each phase. Throws if a node fails, which would be a bug.
 */
export function forecast(plan: Plan, began: (phase: Phase) => void = () => undefined): Forecast {
  return new Run(plan, began).run();
}

class Run {
  readonly #plan: Plan;
  readonly #began: (phase: Phase) => void;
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
  /** Members that a node reported as failed although they were alive, as "node member". */
  readonly #wronglyFailed = new Set<string>();
  readonly #traffic: Partial<Record<Phase, Traffic>> = {};

  constructor(plan: Plan, began: (phase: Phase) => void) {
    const { nodes, profile, loss, latencyMs, seed } = plan;
    this.#plan = plan;
    this.#began = began;
    this.#names = nodeNames(nodes);
    this.#running = nodes - plan.join;
    this.#newcomers = new Set(this.#names.slice(nodes - plan.join));
    const network = { loss, latencyMs, jitterMs: jitterShare * latencyMs };
    const scenario = {
      name: 'forecast',
      nodes,
      profile,
      network,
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

  /** Runs for `leastMs`, and then until all were reached. Steps of a second contain whole intervals of the protocol. */
  #phase(phase: Phase, leastMs: number, isDone: () => boolean): void {
    if (leastMs === 0 && isDone()) return;
    this.#began(phase);
    const { time, network, checks } = this.#simulation;
    const startMs = time.nowMs;
    const before = { ...network.counters };
    for (let forMs = 0; forMs < leastMs || !isDone(); forMs += 1_000) {
      if (forMs >= leastMs + patienceMs) break;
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

/** How fast something reached those that it should reach. Times are in milliseconds. */
export interface Spread {
  /** How many had to be reached, and how many were not. */
  readonly expected: number;
  readonly missed: number;
  /** When half, 99 % and all were reached; `undefined` if they were not. */
  readonly halfMs: number | undefined;
  readonly mostMs: number | undefined;
  readonly allMs: number | undefined;
  /** The share that was reached after each of equal steps. The last step ends when the last one was reached. */
  readonly curve: { readonly stepMs: number; readonly shares: readonly number[] };
}

const curveSteps = 50;

/** Summarises the delays after which `expected` receivers were reached. */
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
    halfMs: after(0.5),
    mostMs: after(0.99),
    allMs: after(1),
    curve: { stepMs: lastMs / curveSteps, shares },
  };
}

/** What an average node sent in one phase of a run. Bytes are without the headers of UDP, TCP and IP. */
export interface Traffic {
  readonly seconds: number;
  readonly packetsPerSecond: number;
  readonly packetBytesPerSecond: number;
  /** The state exchanges. */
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
