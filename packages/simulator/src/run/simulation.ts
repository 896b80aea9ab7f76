import {
  type Endpoint,
  Keyring,
  type PacketSeal,
  packetOverheadBytes,
  profiles,
  type SerfEvent,
  type SerfNotice,
  type SerfOptions,
  type SerfReport,
  sameEndpoint,
  sealPacket,
  serfDefaults,
  serfVersions,
  type Tags,
} from '@tserf/core/pure';
import { RandomSource } from '../determinism/random-source.js';
import { TraceHash } from '../determinism/trace-hash.js';
import { VirtualTime } from '../determinism/virtual-time.js';
import { Host } from '../host/host.js';
import { introduce } from '../host/joining.js';
import type { Address, Packet, World } from '../host/world.js';
import { StepChecks } from '../invariants/step-checks.js';
import { VerdictChecks } from '../invariants/verdict-checks.js';
import { Connections } from '../network/connections.js';
import { healthyNetwork, Network } from '../network/network.js';
import { Streams } from '../network/streams.js';
import { WatchStreams } from '../network/watch-streams.js';
import type {
  Delivery,
  KeyOutcome,
  Observation,
  QueryOutcome,
  Result,
  Verdict,
} from '../scenario/result.js';
import { keyOf, nodeNames, type Scenario, type Step } from '../scenario/scenario.js';
import { firstDisagreement } from './agreement.js';
import { Faults } from './faults.js';

/** How often the views are compared after the faults have ended. */
const agreementCheckMs = 500;

/** More steps than this at a single instant indicate a livelock. */
const maxStepsPerInstant = 1_000_000;

/** Start times are spread over this period. Otherwise the nodes' ticks would coincide forever. */
const formingMs = 1_000;

/** Callbacks for observing a running simulation. */
export interface Listeners {
  /** Receives a line for each significant event. */
  readonly log?: ((line: string) => void) | undefined;
  /** Receives every member event, whether or not the result records it. */
  readonly memberEvent?: (event: Observation) => void;
  readonly delivery?: (delivery: Delivery) => void;
}

/** One run of a scenario with a seed. */
export class Simulation implements World {
  readonly time = new VirtualTime();
  readonly hash: TraceHash;
  readonly checks: StepChecks;
  readonly verdicts: VerdictChecks;
  readonly random: RandomSource;
  readonly network: Network;
  readonly streams: Streams;
  readonly watches: WatchStreams;
  readonly seal: PacketSeal;
  readonly retryJoinMs: number;
  readonly keepsSnapshots: boolean;
  readonly #scenario: Scenario;
  readonly #seed: number;
  readonly #listeners: Listeners;
  readonly #faults = new Faults(this);
  readonly #hosts = new Map<string, Host>();
  /** The hosts by IP address. All hosts use the same port. */
  readonly #byAddress = new Map<string, Host>();
  readonly #events: Observation[] = [];
  readonly #deliveries: Delivery[] = [];
  readonly #verdicts: Verdict[] = [];
  /** Outcomes collected from processes that have stopped. */
  readonly #queries: QueryOutcome[] = [];
  readonly #keys: KeyOutcome[] = [];
  #addresses = 0;

  constructor(scenario: Scenario, seed: number, listeners: Listeners = {}) {
    this.#scenario = scenario;
    this.#seed = seed;
    this.#listeners = listeners;
    const { isChecked = true } = scenario;
    this.hash = new TraceHash(isChecked);
    this.checks = new StepChecks(this.time, isChecked);
    this.verdicts = new VerdictChecks(this.time, this.checks);
    this.random = new RandomSource(seed);
    this.network = new Network({ ...healthyNetwork, ...scenario.network }, this.random.fork(1));
    const hostAt = (endpoint: Endpoint) => this.#hostAt(endpoint);
    const tcp = new Connections(this.time, this.network, hostAt);
    this.streams = new Streams(this.time, this.network, tcp, isChecked);
    // With a generator of their own, watch streams change a run only when one of them ends.
    const watchTcp = new Connections(this.time, this.network, hostAt, this.random.fork(4));
    this.watches = new WatchStreams(this.time, watchTcp);
    this.retryJoinMs = scenario.retryJoinMs ?? 2_000;
    this.keepsSnapshots = scenario.snapshots ?? false;
    this.seal = {
      compression: scenario.compression ?? false,
      keyring: undefined,
      label: '',
      verifyIncoming: true,
      verifyOutgoing: true,
    };
  }

  run(): Result {
    const { runMs, settleMs = 180_000, holdMs = 5_000, steps = [] } = this.#scenario;
    this.start();
    this.plan(steps);
    this.runUntil(runMs);
    this.#faults.endAll();
    this.#log(`--- ${this.time.nowMs} ms: all faults cleared`);
    let agreedAfterMs: number | undefined;
    if (settleMs > 0 && !this.#isBroken) agreedAfterMs = this.#settle(settleMs, holdMs);
    return this.#result(agreedAfterMs);
  }

  host(name: string): Host {
    const known = this.#hosts.get(name);
    if (known !== undefined) return known;
    const identity = { name, index: this.#hosts.size, tags: this.#scenario.tags ?? {} };
    const host = new Host(identity, this.newAddress(), this);
    this.#hosts.set(name, host);
    this.#byAddress.set(host.endpoint.host, host);
    return host;
  }

  newAddress(): Address {
    this.#addresses += 1;
    const number = this.#addresses;
    const bytes = Uint8Array.of(10, (number >> 16) & 255, (number >> 8) & 255, number & 255);
    const endpoint = { host: bytes.join('.'), port: 7946 };
    const { addressBytes = 'mixed' } = this.#scenario;
    const isLong = addressBytes === 16 || (addressBytes === 'mixed' && number % 2 === 0);
    return { endpoint, bytes: isLong ? mappedIntoIPv6(bytes) : bytes };
  }

  optionsFor(name: string, address: Address, tags: Tags): SerfOptions {
    const {
      profile = 'lan',
      swim,
      serf,
      mixedWithSerf = false,
      crashWatch = true,
    } = this.#scenario;
    return {
      ...serfDefaults,
      disableBursts: mixedWithSerf && this.host(name).index % 2 === 1,
      ...serf,
      crashWatch: typeof crashWatch === 'boolean' ? crashWatch : crashWatch.includes(name),
      tags,
      seeds: this.#scenario.returnToSeeds === false ? [] : this.#seedNames(name),
      swim: {
        ...profiles[profile],
        name,
        address: address.bytes,
        port: address.endpoint.port,
        versions: serfVersions(5),
        packetBudgetBytes: 1_400,
        packetOverheadBytes: packetOverheadBytes({ ...this.seal, keyring: this.keyring() }),
        disableStreamProbes: false,
        broadcastQueueLimit: 4_096,
        memberLimit: 100_000,
        allowedNetworks: [],
        ...swim,
      },
    };
  }

  keyring(): Keyring | undefined {
    if (this.#scenario.encryption !== true) return undefined;
    return new Keyring([keyOf(1)], keyOf(1));
  }

  seedsFor(host: Host): Endpoint[] {
    return this.#seedNames(host.name).map((name) => this.lookUp(name));
  }

  lookUp(name: string): Endpoint {
    return this.host(name).endpoint;
  }

  /** Returns the names of all seeds except the node itself. */
  #seedNames(self: string): string[] {
    const { nodes, seeds = 3 } = this.#scenario;
    return nodeNames(Math.min(nodes, seeds)).filter((name) => name !== self);
  }

  send(from: Host, packet: Packet): void {
    const { counters } = this.network;
    const sealed = sealPacket(packet.parts, packet.checksum, from.seal);
    // Hash the plaintext instead of an encrypted packet, whose random nonce doesn't depend on the
    // seed.
    if (from.keyring === undefined) from.trace(sealed);
    else for (const part of packet.parts) from.trace(part);
    this.checks.packet(from, sealed.length, packet.parts.length);
    counters.sent += 1;
    counters.bytes += sealed.length;
    const target = this.#hostAt(packet.to);
    const cut = target && this.network.cutBetween(from.name, target.name);
    if (target === undefined) {
      counters.undeliverable += 1;
      this.#missed(from, packet.to);
    } else if (cut === undefined) this.#deliver(sealed, from, target);
    else {
      counters.cut += 1;
      this.#missed(from, packet.to);
      if (cut.sendErrors) this.#reportSendError(from, packet.probe);
    }
  }

  started(host: Host): void {
    this.#byAddress.set(host.endpoint.host, host);
    this.#logFor(host, `starts at ${host.endpoint.host}`);
  }

  stopped(host: Host): void {
    this.#gather(host);
    this.#logFor(host, host.processState === 'left' ? 'stops after leaving' : 'crashes');
  }

  observe(host: Host, notice: SerfNotice | SerfReport): void {
    switch (notice.type) {
      case 'event':
        this.#observeEvent(host, notice.event);
        break;
      case 'report':
        this.hash.text(notice.code);
        if (notice.code === 'crashDetected') {
          const { node: member, confirmedBy } = notice;
          this.#verdicts.push({ atMs: this.time.nowMs, node: host.name, member, confirmedBy });
        }
        if (this.#listeners.log !== undefined) this.#logFor(host, JSON.stringify(notice));
        break;
      default:
        this.hash.text(notice.type);
    }
  }

  /** Schedules additional steps. A step whose time has passed starts immediately. */
  plan(steps: readonly Step[]): void {
    this.#faults.plan(steps);
  }

  get #isBroken(): boolean {
    return this.checks.violations.length > 0;
  }

  /** Schedules the startup of the nodes. */
  start(): void {
    const { nodes, startWindowMs = 2_000 } = this.#scenario;
    const random = this.random.fork(2);
    for (const name of nodeNames(nodes)) {
      const host = this.host(name);
      this.time.at(random.between(0, startWindowMs), () => host.start());
    }
  }

  /** Starts nodes as an established cluster in which all members already know each other. */
  startFormed(names: readonly string[]): void {
    const random = this.random.fork(2);
    const hosts = names.map((name) => this.host(name));
    for (const host of hosts)
      this.time.at(random.between(0, formingMs), () => void host.startAlone());
    this.runUntil(formingMs);
    const members = hosts.flatMap(({ name, node }) => node.membership.member(name) ?? []);
    const [first, ...others] = hosts;
    if (first === undefined) return;
    introduce(first, this, members);
    for (const host of others) host.feed({ type: 'adoptMembers', from: first.node.memberLists });
  }

  runUntil(untilMs: number): void {
    let momentMs = this.time.nowMs;
    let stepsBefore = this.checks.steps;
    while (!this.#isBroken && this.time.step(untilMs)) {
      if (this.time.nowMs > momentMs) {
        momentMs = this.time.nowMs;
        stepsBefore = this.checks.steps;
      } else if (this.checks.steps - stepsBefore > maxStepsPerInstant) {
        this.checks.report(
          'time-stands-still',
          undefined,
          `${maxStepsPerInstant} steps without time advancing`,
        );
      }
    }
  }

  /**
   * Runs until all views converge, then for another `holdMs`, and then until they converge again,
   * because a late suspicion may still be spreading. Returns how long the first convergence took.
   */
  #settle(settleMs: number, holdMs: number): number | undefined {
    const healedMs = this.time.nowMs;
    if (!this.#hasAgreedWithin(settleMs)) return undefined;
    const agreedAfterMs = this.time.nowMs - healedMs;
    this.#log(`--- ${this.time.nowMs} ms: all views agree`);
    this.runUntil(this.time.nowMs + holdMs);
    this.#hasAgreedWithin(settleMs);
    return agreedAfterMs;
  }

  #hasAgreedWithin(limitMs: number): boolean {
    const startMs = this.time.nowMs;
    while (!this.#isBroken) {
      const difference = firstDisagreement(this.#hosts.values());
      if (difference === undefined) return true;
      if (this.time.nowMs >= startMs + limitMs)
        this.checks.report('disagreement', undefined, `after ${limitMs} ms: ${difference}`);
      else this.runUntil(this.time.nowMs + agreementCheckMs);
    }
    return false;
  }

  #deliver(packet: Uint8Array, sender: Host, target: Host): void {
    const { counters } = this.network;
    const { endpoint: from } = sender;
    const { endpoint: to } = target;
    const delaysMs = this.network.datagram(sender.name, target.name);
    const { probeTimeoutMs } = sender.options.swim;
    if (delaysMs.every((delayMs) => delayMs > probeTimeoutMs / 2)) this.#missed(sender, to);
    for (const delayMs of delaysMs) {
      this.time.at(this.time.nowMs + delayMs, () => {
        const host = this.#hostAt(to);
        if (!host?.isResponsive) this.#missed(sender, to);
        if (host?.isUp) host.receive(packet, from);
        else counters.undeliverable += 1;
      });
    }
  }

  /** A datagram to an address that a machine has given up counts as missed by that machine. */
  #missed(sender: Host, to: Endpoint): void {
    const target = this.#byAddress.get(to.host);
    if (target !== undefined) this.verdicts.missed(sender.name, target.name);
  }

  #reportSendError(host: Host, probe: number | undefined): void {
    if (probe === undefined) return;
    const { generation } = host;
    this.time.at(this.time.nowMs, () =>
      host.whenRunning(generation, () => host.feed({ type: 'sendFailed', sequence: probe })),
    );
  }

  #hostAt(endpoint: Endpoint): Host | undefined {
    const host = this.#byAddress.get(endpoint.host);
    // A machine that moved is no longer at its old address.
    return host !== undefined && sameEndpoint(host.endpoint, endpoint) ? host : undefined;
  }

  #observeEvent(host: Host, event: SerfEvent): void {
    this.hash.text(event.type);
    if (!('members' in event)) {
      this.hash.text(event.name);
      const { nowMs: atMs } = this.time;
      if (event.type === 'user') {
        const delivery = { atMs, node: host.name, name: event.name };
        this.#deliveries.push(delivery);
        this.#listeners.delivery?.(delivery);
      }
      if (this.#listeners.log !== undefined) this.#logFor(host, `${event.type} ${event.name}`);
      return;
    }
    const { type } = event;
    for (const { name: member } of event.members) {
      this.hash.text(member);
      const observation = { atMs: this.time.nowMs, node: host.name, type, member };
      if (this.#scenario.record?.includes(type) ?? true) this.#events.push(observation);
      this.#listeners.memberEvent?.(observation);
      if (this.#listeners.log !== undefined) this.#logFor(host, `${type} ${member}`);
    }
  }

  #logFor(host: Host, text: string): void {
    this.#log(`${this.time.nowMs.toFixed(1).padStart(10)} ${host.name.padEnd(5)} ${text}`);
  }

  #log(line: string): void {
    this.#listeners.log?.(line);
  }

  #gather(host: Host): void {
    this.#queries.push(...host.application.requests.outcomes(host.name));
    this.#keys.push(...host.application.requests.keys);
  }

  #checkOverdue(host: Host): void {
    const name = host.isPaused ? undefined : host.application.requests.overdue(this.time.nowMs);
    if (name !== undefined) this.checks.report('query-end', host, `${name} did not finish`);
  }

  #result(agreedAfterMs: number | undefined): Result {
    const running = [...this.#hosts.values()].filter((host) => host.isUp);
    for (const host of running) {
      this.#checkOverdue(host);
      this.#gather(host);
    }
    return {
      scenario: this.#scenario,
      seed: this.#seed,
      hash: this.hash.digest(),
      endMs: this.time.nowMs,
      steps: this.checks.steps,
      agreedAfterMs,
      violations: this.checks.violations,
      events: this.#events,
      deliveries: this.#deliveries,
      verdicts: this.#verdicts,
      queries: this.#queries,
      keys: this.#keys,
      views: new Map(running.map((host) => [host.name, host.node.members()])),
      network: { ...this.network.counters },
    };
  }
}

function mappedIntoIPv6(bytes: Uint8Array): Uint8Array {
  const mapped = new Uint8Array(16);
  mapped.set([255, 255], 10);
  mapped.set(bytes, 12);
  return mapped;
}

/**
 * Runs a scenario in virtual time. The same scenario and seed always produce the same history. A
 * violated invariant stops the run and is reported in the result's `violations`.
 *
 * @param log Called with a line for each significant event.
 * @example
 * ```ts
 * import { simulate } from '@tserf/simulator';
 *
 * const result = simulate(
 *   { name: 'one crash', nodes: 20, steps: [{ atMs: 20_000, do: 'crash', node: 'n7' }], runMs: 60_000 },
 *   42,
 * );
 * console.log(result.violations, result.agreedAfterMs);
 * ```
 */
export function simulate(scenario: Scenario, seed: number, log?: (line: string) => void): Result {
  return new Simulation(scenario, seed, { log }).run();
}
