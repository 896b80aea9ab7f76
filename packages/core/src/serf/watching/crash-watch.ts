/*
 * The kernel closes the sockets of a process that dies. A few watchers each hold a stream to a
 * member, and declare it dead without a suspicion if all of this is true (protocol/serf §26.2):
 *
 *   1. An established stream ended without a goodbye.
 *   2. The member answers no ping, directly or through helpers, for two round trips or the probe
 *      timeout, whichever is longer.
 *   3. Its port refuses a new connection. After an orderly close, a silent port counts too.
 *   4. A second watcher reports the same, unless there is no other tserf member.
 *
 *   waiting → opening → open → checking → reported → verdict
 *      ↑_________|________|________|__________|
 *
 * Anything less is left to the probes.
 */

import type { Member } from '../../swim/member.js';
import type { SwimNotice } from '../../swim/output.js';
import type { Tagged } from '../../swim/tagged.js';
import { sameEndpoint } from '../../wire/endpoint.js';
import { encodeSerfMessage } from '../../wire/serf-codec.js';
import type { CrashReport } from '../../wire/serf-messages.js';
import type { SerfContext } from '../context.js';
import type { PortState, WatchEnd, WatchId } from '../input.js';
import { WatchRing } from './watch-ring.js';

/** A dying process may still accept a connection just after its others were closed. */
const settleMs = 50;

/** A check sends this many pings per probe timeout, so that packet loss doesn't look like silence. */
const pingsPerTimeout = 3;

/** A check waits for this many round trips. */
const roundTripMult = 2;

/** How long another watcher's report counts, as a multiple of the longest round trip. */
const reportLifetimeMult = 2;

/** The backoff for opening a stream again. */
const retryMs = { first: 1_000, longest: 30_000 };

/** After this many streams in a row that lasted less than the first backoff, the backoff applies. */
const shortStreamLimit = 5;

/**
 * Beyond this many changes of members between two gossip ticks, streams wait for the next tick,
 * because a mass join would replace most of them at once.
 */
const promptChangeLimit = 8;

type Phase = Tagged<{
  waiting: { untilMs: number };
  opening: { sinceMs: number };
  open: { sinceMs: number; rttMs: number };
  checking: { incarnation: number; check: Check };
  /** All of this node's own checks point to a crash. */
  reported: { incarnation: number; untilMs: number };
}>;

interface Check {
  readonly end: 'closed' | 'reset';
  /** The longest round trip that the member may need. */
  rttMs: number;
  pingsSent: number;
  /** How long the pings had gone unanswered at the latest step. */
  silentMs: number;
  /** When the next step is due. */
  dueMs: number;
  /** The latest port check, and since when it has been in this state. */
  port: { readonly state: 'dialing' | 'failed'; readonly sinceMs: number } | undefined;
}

interface Watch {
  readonly member: Pick<Member, 'name' | 'endpoint'>;
  /** Identifies the latest stream, and the check that follows its end. */
  id: WatchId | undefined;
  phase: Phase;
  /** Number of streams in a row that were never established. */
  attempts: number;
  /** Number of established streams in a row that ended soon. */
  shortStreams: number;
  /** The latest report of each other watcher, by name. */
  readonly reports: Map<string, { readonly incarnation: number; readonly untilMs: number }>;
}

/** Watches a few members for a crash. */
export class CrashWatch {
  readonly #context: SerfContext;
  readonly #ring: WatchRing;
  /** By member name. */
  readonly #watches = new Map<string, Watch>();
  /** IDs count up from 1, and are also the tokens of pings. */
  #lastId: WatchId = 0;
  #changesSinceTick = 0;
  /** Whether to reconcile the streams at the end of the current input. */
  #isDue = false;

  constructor(context: SerfContext) {
    this.#context = context;
    this.#ring = new WatchRing(context.self, () => context.swim.members());
  }

  /** Called when a member joins or changes. */
  found(member: Member): void {
    this.#ring.found(member);
    this.#changesSinceTick += 1;
    this.#isDue = this.#changesSinceTick <= promptChangeLimit;
  }

  lost(member: Member): void {
    this.#ring.lost(member);
    const watch = this.#watches.get(member.name);
    if (watch !== undefined) this.#remove(watch);
  }

  /** Called when the member list was replaced without notices. */
  adopted(): void {
    this.#ring.invalidate();
  }

  /** Call this on every gossip tick. */
  tick(): void {
    this.#changesSinceTick = 0;
    this.#isDue = true;
  }

  /** Call this after every input. */
  flush(): void {
    for (const watch of this.#watches.values()) {
      const { member, phase } = watch;
      if (phase.type !== 'checking' && phase.type !== 'reported') continue;
      // Only a running member announces a new incarnation.
      const isBack = this.#context.swim.member(member.name)?.incarnation !== phase.incarnation;
      const isExpired = phase.type === 'reported' && this.#context.nowMs > phase.untilMs;
      if (isBack || isExpired) this.#reopen(watch);
    }
    if (this.#isDue) this.#reconcile();
    this.#isDue = false;
  }

  opened(id: WatchId): void {
    const watch = this.#find(id);
    if (watch?.phase.type !== 'opening') return;
    const { nowMs } = this.#context;
    // The handshake and the hello take one round trip each.
    watch.phase = { type: 'open', sinceMs: nowMs, rttMs: (nowMs - watch.phase.sinceMs) / 2 };
    watch.attempts = 0;
  }

  ended(id: WatchId, end: WatchEnd): void {
    const watch = this.#find(id);
    if (watch?.phase.type !== 'opening' && watch?.phase.type !== 'open') return;
    const member = this.#context.swim.member(watch.member.name);
    const isAbrupt = end === 'closed' || end === 'reset';
    if (watch.phase.type === 'opening' || !isAbrupt || member === undefined) {
      this.#retryLater(watch);
      return;
    }
    const isShort = this.#context.nowMs - watch.phase.sinceMs < retryMs.first;
    watch.shortStreams = isShort ? watch.shortStreams + 1 : 0;
    const check: Check = {
      end,
      // A reset suggests that the path has changed, so its round trip is no longer known.
      rttMs: end === 'reset' ? this.#longestRttMs : watch.phase.rttMs,
      pingsSent: 0,
      silentMs: 0,
      dueMs: this.#context.nowMs + settleMs,
      port: undefined,
    };
    watch.phase = { type: 'checking', incarnation: member.incarnation, check };
    this.#context.schedule({ type: 'crashCheck', watch: id }, settleMs);
  }

  /** Handles the `crashCheck` timer. Each step but the last sends a ping. */
  step(id: WatchId): void {
    const watch = this.#find(id);
    if (watch?.phase.type !== 'checking') return;
    const { member } = watch;
    const { check, incarnation } = watch.phase;
    if (this.#hasStalled(check)) {
      this.#retryLater(watch);
      return;
    }
    const { nowMs, options, emit } = this.#context;
    const { probeTimeoutMs } = options.swim;
    check.silentMs = (check.pingsSent * probeTimeoutMs) / pingsPerTimeout;
    if (this.#isConclusive(check)) {
      this.#report(watch, incarnation);
      return;
    }
    // A long check dials again, so that its finding doesn't rest on an old refusal.
    const { port } = check;
    if (port === undefined || (port.state === 'failed' && nowMs - port.sinceMs > probeTimeoutMs)) {
      check.port = { state: 'dialing', sinceMs: nowMs };
      const timeoutMs = Math.max(this.#longestRttMs, this.#patienceMs(check));
      emit({ type: 'checkPort', watch: id, to: member.endpoint, timeoutMs });
    }
    // The check may get longer, so an ack counts for as long as any check lasts.
    const timeoutMs = roundTripMult * this.#longestRttMs;
    this.#context.feedSwim({ type: 'pingWithHelpers', token: id, node: member.name, timeoutMs });
    check.pingsSent += 1;
    const delayMs = probeTimeoutMs / pingsPerTimeout;
    check.dueMs = nowMs + delayMs;
    this.#context.schedule({ type: 'crashCheck', watch: id }, delayMs);
  }

  portChecked(id: WatchId, port: PortState): void {
    const watch = this.#find(id);
    if (watch?.phase.type !== 'checking' || watch.phase.check.port === undefined) return;
    if (port === 'open') {
      this.#reopen(watch);
      return;
    }
    const { nowMs } = this.#context;
    const { check, incarnation } = watch.phase;
    const elapsedMs = nowMs - watch.phase.check.port.sinceMs;
    // A container's address vanishes after its streams were closed. A reset followed by silence is
    // what a VPN does when it fails over.
    const isEvidence = port === 'refused' || (port === 'silent' && check.end === 'closed');
    if (!isEvidence || this.#hasStalled(check)) {
      this.#retryLater(watch);
      return;
    }
    if (port === 'refused') check.rttMs = Math.max(check.rttMs, elapsedMs);
    check.port = { state: 'failed', sinceMs: nowMs };
    if (this.#isConclusive(check)) this.#report(watch, incarnation);
  }

  /** Handles the result of a ping, and returns false if this class didn't send it. */
  pinged({ token, rttMs }: Extract<SwimNotice, { type: 'pingResult' }>): boolean {
    const watch = this.#find(token);
    if (watch !== undefined && rttMs !== undefined) this.#reopen(watch);
    return token > 0;
  }

  /** Handles another watcher's report. */
  receive({ node, incarnation, from }: CrashReport): void {
    const { nowMs, self } = this.#context;
    const watch = this.#watches.get(node);
    if (watch === undefined || from === self) return;
    if (!this.#ring.candidatesOf(node).some(({ name }) => name === from)) return;
    for (const [name, { untilMs }] of watch.reports) {
      if (nowMs > untilMs) watch.reports.delete(name);
    }
    const untilMs = nowMs + reportLifetimeMult * this.#longestRttMs;
    watch.reports.set(from, { incarnation, untilMs });
    this.#decide(watch);
  }

  /** A member behind a congested link passes its probes if it answers within the whole interval. */
  get #longestRttMs(): number {
    const { probeIntervalMs, probeTimeoutMs } = this.#context.options.swim;
    return Math.max(probeIntervalMs, probeTimeoutMs);
  }

  /** Opens and closes streams until they match the ring. */
  #reconcile(): void {
    const { nowMs } = this.#context;
    const watched = this.#ring.watched();
    for (const watch of this.#watches.values()) {
      const { member, phase } = watch;
      // A check goes on, although the ring may change when several members crash together.
      const isBusy = phase.type === 'checking' || phase.type === 'reported';
      if (!isBusy && !watched.some((other) => isSame(other, member))) this.#remove(watch);
    }
    for (const member of watched) {
      const watch = this.#watches.get(member.name) ?? this.#add(member);
      if (watch.phase.type === 'waiting' && nowMs >= watch.phase.untilMs) this.#open(watch);
    }
  }

  /** How long the member gets to answer. */
  #patienceMs({ rttMs }: Check): number {
    const { probeTimeoutMs } = this.#context.options.swim;
    return Math.max(probeTimeoutMs, roundTripMult * Math.min(rttMs, this.#longestRttMs));
  }

  #isConclusive(check: Check): boolean {
    return check.port?.state === 'failed' && check.silentMs >= this.#patienceMs(check);
  }

  /** After a stall, silence proves nothing, because this node couldn't receive an answer. */
  #hasStalled({ dueMs }: Check): boolean {
    return this.#context.nowMs - dueMs > this.#context.options.swim.probeTimeoutMs;
  }

  #report(watch: Watch, incarnation: number): void {
    const { nowMs, options, self: from } = this.#context;
    const node = watch.member.name;
    // The finding expires soon, because the member may restart with the same incarnation.
    watch.phase = { type: 'reported', incarnation, untilMs: nowMs + options.swim.probeTimeoutMs };
    const body = encodeSerfMessage({ type: 'crashReport', node, incarnation, from });
    for (const { name, endpoint } of this.#ring.candidatesOf(node)) {
      if (name !== from)
        this.#context.feedSwim({ type: 'sendUser', to: endpoint, node: name, body });
    }
    this.#decide(watch);
  }

  #decide(watch: Watch): void {
    const { nowMs, swim, self, emit } = this.#context;
    const { phase, member, reports } = watch;
    if (phase.type !== 'reported' || nowMs > phase.untilMs) return;
    const { name: node } = member;
    const { incarnation } = phase;
    if (swim.member(node)?.incarnation !== incarnation) return;
    const second = this.#confirmersOf(node).find(({ name }) => {
      const report = reports.get(name);
      return report?.incarnation === incarnation && nowMs <= report.untilMs;
    });
    const candidates = this.#ring.candidatesOf(node);
    const isAlone = candidates.length === 1 && candidates[0]?.name === self;
    if (second === undefined && !isAlone) return;
    emit({ type: 'report', code: 'crashDetected', node, confirmedBy: second?.name });
    this.#context.feedSwim({ type: 'declareCrashed', node, incarnation });
  }

  /**
   * The members whose report confirms this node's finding. Those at its own address share its view
   * of the network, so they only count if there are no others.
   */
  #confirmersOf(node: string): Member[] {
    const { self, swim } = this.#context;
    const others = this.#ring.candidatesOf(node).filter(({ name }) => name !== self);
    const elsewhere = others.filter(({ endpoint }) => endpoint.host !== swim.local.endpoint.host);
    return elsewhere.length > 0 ? elsewhere : others;
  }

  #add({ name, endpoint }: Member): Watch {
    const watch: Watch = {
      member: { name, endpoint },
      id: undefined,
      phase: { type: 'waiting', untilMs: this.#context.nowMs },
      attempts: 0,
      shortStreams: 0,
      reports: new Map(),
    };
    this.#watches.set(name, watch);
    return watch;
  }

  #open(watch: Watch): void {
    this.#lastId += 1;
    watch.id = this.#lastId;
    watch.phase = { type: 'opening', sinceMs: this.#context.nowMs };
    watch.attempts += 1;
    const { name: node, endpoint: to } = watch.member;
    this.#context.emit({ type: 'watch', watch: watch.id, node, to });
  }

  /** The member may have restarted, and may crash again at any moment. */
  #reopen(watch: Watch): void {
    if (watch.shortStreams >= shortStreamLimit) {
      this.#retryLater(watch);
      return;
    }
    watch.id = undefined;
    watch.phase = { type: 'waiting', untilMs: this.#context.nowMs };
    this.#isDue = true;
  }

  #retryLater(watch: Watch): void {
    const delayMs = Math.min(retryMs.longest, retryMs.first * 2 ** Math.max(0, watch.attempts - 1));
    watch.id = undefined;
    watch.phase = { type: 'waiting', untilMs: this.#context.nowMs + delayMs };
  }

  #remove({ member, id, phase }: Watch): void {
    this.#watches.delete(member.name);
    const hasStream = phase.type === 'opening' || phase.type === 'open';
    if (id !== undefined && hasStream) this.#context.emit({ type: 'unwatch', watch: id });
  }

  #find(id: WatchId): Watch | undefined {
    for (const watch of this.#watches.values()) if (watch.id === id) return watch;
    return undefined;
  }
}

function isSame(one: Watch['member'], other: Watch['member']): boolean {
  return one.name === other.name && sameEndpoint(one.endpoint, other.endpoint);
}
