import {
  type Endpoint,
  type MembershipView,
  queueDepthLimit,
  type SerfInput,
  type SerfOptions,
  type SerfOutput,
  type SerfTimer,
  sameEndpoint,
  unfragmentedBytes,
} from '@tserf/core/pure';
import type { VirtualTime } from '../determinism/virtual-time.js';
import type { Rule, Violation } from './violation.js';

/** What the invariant checks need to know about a running host. */
export interface Checked {
  readonly name: string;
  readonly generation: number;
  readonly endpoint: Endpoint;
  readonly options: SerfOptions;
  readonly outstandingTimers: ReadonlyMap<string, number>;
  readonly node: {
    readonly membership: Pick<MembershipView, 'member' | 'memberCount' | 'queuedBroadcasts'>;
    readonly memberCount: number;
    stats(): Record<string, string>;
  };
}

/** A node's last known state of a member. */
interface Held {
  readonly incarnation: number;
  readonly isGone: boolean;
}

/** The state of a process after its last step. */
interface Ledger {
  readonly generation: number;
  readonly held: Map<string, Held>;
  /** The number of members. If it is lower after the next step, some members were removed. */
  memberCount: number;
  /**
   * Arrival times of the indirect pings within the last probe timeout. Each accounts for two
   * timers.
   */
  relays: number[];
}

/**
 * Checks the invariants that must hold after every step. To stay cheap, it only checks the node
 * that handled the input, and only the state that the input could have changed.
 */
export class StepChecks {
  readonly violations: Violation[] = [];
  readonly #time: VirtualTime;
  readonly #isOn: boolean;
  readonly #ledgers = new Map<Checked, Ledger>();
  #steps = 0;

  /**
   * If `isOn` is false, the checks are skipped, but errors are still caught and steps are still
   * counted.
   */
  constructor(time: VirtualTime, isOn = true) {
    this.#time = time;
    this.#isOn = isOn;
  }

  /** The number of inputs that all nodes have handled. */
  get steps(): number {
    return this.#steps;
  }

  /** Runs one step, and reports a violation if the node throws. */
  guard(host: Checked, input: SerfInput, step: () => SerfOutput[]): SerfOutput[] | undefined {
    this.#steps += 1;
    try {
      return step();
    } catch (error) {
      const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
      this.report('threw', host, `on ${describeInput(input)}: ${text}`);
      return undefined;
    }
  }

  afterStep(host: Checked, input: SerfInput, outputs: readonly SerfOutput[]): void {
    if (!this.#isOn) return;
    const ledger = this.#ledgerOf(host);
    if (input.type === 'message' && input.message.type === 'indirectPing') {
      ledger.relays.push(this.#time.nowMs);
    }
    this.#forgetReaped(host, ledger);
    for (const name of touchedNames(host, input)) this.#compare(host, ledger, name);
    if (input.type === 'timer') this.#afterTimer(host, input.timer.type);
    for (const output of outputs) this.#checkOutput(host, ledger, output);
  }

  /** Checks that a sent packet, including its framing, is within the budget. */
  packet(host: Checked, sealedBytes: number, parts: number): void {
    const budgetBytes = parts > 1 ? unfragmentedBytes : host.options.swim.packetBudgetBytes;
    if (sealedBytes <= budgetBytes) return;
    const detail = `${sealedBytes} bytes in ${parts} parts; the budget is ${budgetBytes}`;
    this.report('packet-over-budget', host, detail);
  }

  unreadable(host: Checked, error: Error): void {
    this.report('unreadable', host, error.message);
  }

  report(rule: Rule, host: Checked | undefined, detail: string): void {
    this.violations.push({ rule, atMs: this.#time.nowMs, node: host?.name, detail });
  }

  /**
   * Returns the ledger of the host's current process. A restarted process may know less, so steps
   * are only compared within one generation.
   */
  #ledgerOf(host: Checked): Ledger {
    const known = this.#ledgers.get(host);
    if (known?.generation === host.generation) return known;
    const fresh: Ledger = {
      generation: host.generation,
      held: new Map(),
      memberCount: 0,
      relays: [],
    };
    this.#ledgers.set(host, fresh);
    return fresh;
  }

  /**
   * Drops reaped members from the ledger. Any step that finishes a probe round may start a new
   * cycle, which removes members.
   */
  #forgetReaped(host: Checked, ledger: Ledger): void {
    const { membership } = host.node;
    const before = ledger.memberCount;
    ledger.memberCount = membership.memberCount;
    if (membership.memberCount >= before) return;
    for (const name of ledger.held.keys()) {
      if (membership.member(name) === undefined) ledger.held.delete(name);
    }
  }

  #compare(host: Checked, ledger: Ledger, name: string): void {
    const entry = host.node.membership.member(name);
    const before = ledger.held.get(name);
    if (entry === undefined) {
      ledger.held.delete(name);
      return;
    }
    const now = {
      incarnation: entry.incarnation,
      isGone: entry.state === 'dead' || entry.state === 'left',
    };
    ledger.held.set(name, now);
    if (before === undefined) return;
    const change = `${name} went from incarnation ${before.incarnation} to ${now.incarnation}`;
    if (now.incarnation < before.incarnation) this.report('incarnation-fell', host, change);
    else if (before.isGone && !now.isGone && now.incarnation === before.incarnation) {
      this.report('resurrected', host, `${change}, from gone to ${entry.state}`);
    }
  }

  /** Checks the queue lengths after a timer, since that is when queues are pruned. */
  #afterTimer(host: Checked, kind: SerfTimer['type']): void {
    const { membership } = host.node;
    const limit = host.options.swim.broadcastQueueLimit;
    if (membership.queuedBroadcasts > limit) {
      const detail = `${membership.queuedBroadcasts} membership broadcasts, more than ${limit}`;
      this.report('queue-over-limit', host, detail);
    }
    if (kind === 'queueCheckTick') this.#checkPrunedQueues(host);
  }

  #checkPrunedQueues(host: Checked): void {
    const limit = queueDepthLimit(host.options, host.node.memberCount);
    const stats = host.node.stats();
    for (const queue of ['intent_queue', 'event_queue', 'query_queue']) {
      const depth = Number(stats[queue]);
      if (depth <= limit) continue;
      this.report('queue-over-limit', host, `${depth} in ${queue} after pruning to ${limit}`);
    }
  }

  #checkOutput(host: Checked, ledger: Ledger, output: SerfOutput): void {
    switch (output.type) {
      case 'packet':
      case 'streamProbe':
      case 'pushPull':
      case 'contact':
      case 'watch':
      case 'checkPort':
        if (sameEndpoint(output.to, host.endpoint)) {
          this.report('sent-to-itself', host, `a ${output.type}`);
        }
        break;
      case 'schedule':
        if (!Number.isFinite(output.atMs)) {
          this.report('bad-timer', host, `${JSON.stringify(output.timer)} at ${output.atMs}`);
        }
        this.#checkTimers(host, ledger);
        break;
      default:
    }
  }

  #checkTimers(host: Checked, ledger: Ledger): void {
    const sinceMs = this.#time.nowMs - host.options.swim.probeTimeoutMs;
    ledger.relays = ledger.relays.filter((atMs) => atMs >= sinceMs);
    for (const [kind, waiting] of host.outstandingTimers) {
      const bound = timerBound(
        kind,
        host.options,
        host.node.membership.memberCount,
        ledger.relays.length,
      );
      if (waiting > bound)
        this.report('timers-leak', host, `${waiting} ${kind}, more than the expected ${bound}`);
    }
  }
}

/** Returns the members that this input could have changed. */
function touchedNames(host: Checked, input: SerfInput): string[] {
  switch (input.type) {
    case 'message': {
      const { message } = input;
      if (message.type === 'alive' || message.type === 'suspect' || message.type === 'dead') {
        return [message.node];
      }
      return [];
    }
    case 'pushPullRequest':
    case 'pushPullAnswer':
      return input.state.nodes.map(({ name }) => name);
    case 'timer':
      if (input.timer.type === 'swim' && input.timer.timer.type === 'suspicion') {
        return [input.timer.timer.node];
      }
      return [];
    default:
      return [host.name];
  }
}

function describeInput(input: SerfInput): string {
  switch (input.type) {
    case 'message':
      return `${input.message.type} from ${input.from.host}:${input.from.port}`;
    case 'timer':
      return `timer ${JSON.stringify(input.timer)}`;
    default:
      return input.type;
  }
}

/**
 * Returns an upper bound on a node's pending timers of one kind. Timers are never canceled, so
 * stale ones accumulate, but each kind is scheduled at a limited rate and with a limited delay.
 */
function timerBound(
  kind: string,
  { swim }: SerfOptions,
  members: number,
  recentRelays: number,
): number {
  switch (kind) {
    // A loop has exactly one pending tick.
    case 'swim.probeTick':
    case 'swim.gossipTick':
    case 'swim.pushPullTick':
    case 'reapTick':
    case 'reconnectTick':
    case 'healTick':
    case 'queueCheckTick':
    case 'leavePropagated':
      return 1;
    // One round per interval. After a stall, two more rounds may start immediately.
    case 'swim.probeTimeout':
      return Math.ceil(swim.probeTimeoutMs / swim.probeIntervalMs) + 2;
    case 'swim.probeDeadline':
      return 3 * swim.awarenessMaxMultiplier;
    case 'swim.relayNack':
    case 'swim.relayDeadline':
      return recentRelays + 1;
    // A suspicion schedules one timer at its start, one for each confirmation and one for a stall.
    // A member that refutes may be suspected again in each probe interval while its earlier timers
    // are still waiting.
    case 'swim.suspicion': {
      const armings = swim.suspicionMult;
      const longestMs = swim.suspicionMaxTimeoutMult * swim.suspicionMult * swim.probeIntervalMs;
      return members * armings * Math.ceil(longestMs / swim.probeIntervalMs);
    }
    // A node checks up to eight members for a crash. It sends each three pings per probe timeout,
    // which stay open for two probe intervals. Other features only have a few pings at a time.
    case 'swim.pingTimeout':
      return 16 + 8 * 3 * Math.ceil((2 * swim.probeIntervalMs) / swim.probeTimeoutMs);
    // The remaining timers belong to application requests, and a scenario only has a few of those
    // at a time.
    default:
      return 16;
  }
}
