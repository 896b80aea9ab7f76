/*
 * Decides which member runs the user events of a `single` handler. It has no I/O and no clock. See
 * docs/internals/protocol/single.md.
 *
 *   owner                      its witnesses                    any standby
 *     |   run                        |                               |   keeps the event
 *     |-- finished ----------------->|                               |
 *     |<------------------------------ is it finished? --------------|   while it keeps an event
 *     x   leaves, fails, restarts    |                               |
 *                          new owner |-- what do you have? --------->|   before it runs anything
 *                                    |-- I am about to run this ---->|   for each inherited event
 */

import { Backlog, type EventRules, type Kept, offerAfterMs } from './backlog.js';
import { Exchanges, type OwnState, type Reply } from './exchanges.js';
import { Line, type Peer, patienceMs, type View } from './line.js';
import { type Report, reportLimits } from './report.js';

/** How often an event may be started by a member that has taken it over. */
export const handOnLimit = 2;

/** A standby asks less often the further back it is, so that the owner's load stays bounded. */
const pollDelayMs = { perRank: 250, most: 5_000 };

/**
 * An owner that hasn't heard from a witness for `staleMs` may have been paused, and replaced in the
 * meantime. It asks before it runs an event, but waits no longer than `waitMs` for the answer.
 */
const recheck = { staleMs: 2_000, waitMs: 500 };

export interface SuccessionOptions<Event> {
  readonly self: string;
  /** Unique to this object. */
  readonly instance: string;
  readonly rules: EventRules<Event>;
  /** Called for an event that has been handed on too often. It then counts as finished. */
  abandoned(event: Event): void;
  /** Called for an event for which there was no room. */
  overflowed(): void;
}

export interface Limits {
  readonly concurrency: number;
  readonly queueLimit: number;
}

/** A request to send. Pass its outcome to `replied`. */
export interface Request {
  readonly peer: Peer;
  readonly report: Report;
}

/** An event that this node is running, or has announced and will run once that is confirmed. */
type Run<Event> = { readonly kept: Kept<Event>; readonly handOns: number } & (
  | { readonly state: 'claimed'; readonly change: number }
  | { readonly state: 'started' }
);

export class Succession<Event> {
  readonly line: Line;
  readonly #options: SuccessionOptions<Event>;
  readonly #backlog: Backlog<Event>;
  readonly #exchanges: Exchanges<Event>;
  readonly #runs = new Map<string, Run<Event>>();
  #concurrency = 1;
  /** While this node is the owner, the change with which it became that. */
  #term: { readonly change: number; isSettled: boolean } | undefined;
  #recheck: { readonly change: number; readonly sinceMs: number } | undefined;
  #end: 'stopping' | 'removed' | undefined;
  /** When this node last had a reason to ask the owner, other than a kept event. */
  #doubtedMs = Number.NEGATIVE_INFINITY;
  /** When this node first had a sign that there are other members. */
  #addressedMs: number | undefined;

  constructor(options: SuccessionOptions<Event>, nowMs: number) {
    this.#options = options;
    this.line = new Line(options.self, (peer) => this.#takeFrom(peer));
    this.#backlog = new Backlog(options.rules);
    this.#exchanges = new Exchanges(options.instance, this.line, this.#backlog, nowMs);
  }

  configure({ concurrency, queueLimit }: Limits): void {
    this.#concurrency = concurrency;
    this.#backlog.limit = concurrency + queueLimit;
  }

  update(view: View): void {
    const { isSelected, ranked } = this.line.view;
    const { self } = this.#options;
    const isNews =
      view.isSelected !== isSelected || view.ranked.includes(self) !== ranked.includes(self);
    this.line.update(view);
    if (isNews) this.#exchanges.changed();
  }

  get isOwner(): boolean {
    return this.#end === undefined && this.line.view.hasQuorum && this.line.rank === 0;
  }

  /** Number of events that this node keeps and isn't running. */
  get waiting(): number {
    const started = [...this.#runs.values()].filter(({ state }) => state === 'started');
    return Math.max(0, this.#backlog.size - started.length);
  }

  /** Whether another member has the handler. */
  get hasOtherCandidates(): boolean {
    return this.line.witnesses.some((name) => this.line.standingOf(name) === 'candidate');
  }

  /** Whether this node keeps events that it may not run, and that no other member can. */
  get isStranded(): boolean {
    const { size, lacked } = this.#backlog;
    if (this.line.view.isSelected || size === this.#runs.size) return false;
    return this.line.names.length === 0 || [...lacked].some((kept) => !this.#firstHolder(kept));
  }

  /**
   * Keeps an event that has arrived, and returns false if it is known or doesn't fit.
   *
   * @param isReplayed Whether it may have been sent before this node started.
   */
  take(key: string, event: Event, isReplayed: boolean, nowMs: number): boolean {
    if (isReplayed) this.#addressedMs ??= nowMs;
    const answer = this.#backlog.add(key, event, this.line.view.ranked[0], nowMs);
    if (answer === 'later' && !(this.hasOtherCandidates && this.#backlog.turnAway(key, nowMs)))
      this.#options.overflowed();
    return answer === 'lacks';
  }

  /** Returns the events that wait for this node, and records that nobody else has to run them. */
  release(): Event[] {
    if (!this.isOwner) return [];
    const isStarted = ({ key }: Kept<Event>) => this.#runs.get(key)?.state === 'started';
    const waiting = [...this.#backlog.values()].filter((kept) => !isStarted(kept));
    for (const { key } of waiting) this.skip(key);
    return waiting.map(({ event }) => event);
  }

  /** Records that nobody has to run an event. */
  skip(key: string): void {
    this.#backlog.finish(key, 'elsewhere');
    if (this.isOwner) this.#exchanges.changed();
  }

  /** Has this node ask the owner whether it still has the handler. */
  doubt(nowMs: number): void {
    this.#doubtedMs = nowMs;
  }

  /** Called for each event from `dueRuns`. One that isn't finished is run again. */
  ran(key: string, isFinished: boolean): void {
    if (isFinished) this.#backlog.finish(key, 'here');
    // A run that the agent's stop has interrupted may have caused it, and must count as handed on.
    if (isFinished || this.#end === undefined) this.#runs.delete(key);
    this.#exchanges.changed();
  }

  /** Starts no more runs. A node that is stopping stays a candidate, since it may soon be back. */
  end(end: 'stopping' | 'removed'): void {
    this.#end = end;
    this.#exchanges.changed();
  }

  /** Takes in a member's request, and returns the response. */
  respond(member: string, report: Report, nowMs: number): Report {
    const peer = this.#exchanges.merge(member, report, nowMs);
    this.#addressedMs ??= nowMs;
    return this.#exchanges.report(peer, this.#ownState(), nowMs);
  }

  replied({ peer }: Request, reply: Reply, nowMs: number): void {
    this.#exchanges.replied(peer, reply, nowMs);
  }

  /** Returns the events to start now. */
  dueRuns(nowMs: number): Kept<Event>[] {
    this.#followTerm();
    for (let count = this.#backlog.takeOverflow(nowMs); count > 0; count -= 1)
      this.#options.overflowed();
    for (const peer of this.line.peers) {
      if (peer.standing === 'absent' || this.line.isUnreachable(peer, nowMs)) this.#takeFrom(peer);
    }
    for (const run of this.#runs.values()) {
      if (run.state === 'claimed' && !this.#mayKeepClaim(run.kept)) {
        this.#runs.delete(run.kept.key);
        this.#exchanges.changed();
      }
    }
    const starts = this.#choose(nowMs);
    for (const run of this.#runs.values()) {
      if (run.state !== 'claimed' || !this.#isConfirmed(run.change, nowMs)) continue;
      const { kept, handOns } = run;
      kept.handOns = handOns;
      kept.origin = 'own';
      this.#runs.set(kept.key, { state: 'started', kept, handOns });
      starts.push(kept);
    }
    return starts;
  }

  /** Returns the requests to send now. `isWaiting` says whether to call this again soon. */
  dueRequests(nowMs: number): { readonly requests: Request[]; readonly isWaiting: boolean } {
    const requests: Request[] = [];
    this.#followTerm();
    const contacts = this.#contacts(nowMs);
    const needsOthers = contacts.length > 0 || this.#expectsOthers(nowMs);
    let isWaiting = (this.#backlog.size > 0 && needsOthers) || this.#backlog.hasOverflow;
    for (const peer of contacts) {
      if (this.#exchanges.isAsking(peer)) continue;
      const dueMs = this.#askAtMs(peer, nowMs);
      if (dueMs <= nowMs && this.#exchanges.mayAsk(peer, nowMs))
        requests.push({ peer, report: this.#exchanges.ask(peer, this.#ownState(), nowMs) });
      else isWaiting ||= dueMs < Number.POSITIVE_INFINITY;
    }
    return { requests, isWaiting };
  }

  #followTerm(): void {
    if (!this.isOwner) this.#term = undefined;
    else this.#term ??= { change: this.#exchanges.changed(), isSettled: false };
  }

  /** Counts a hand-on for the events that a peer had taken over, and will not finish. */
  #takeFrom(peer: Peer): void {
    if (peer.running.size === 0) return;
    for (const [key, { handOns }] of peer.running) {
      const kept = this.#backlog.get(key);
      if (kept === undefined) continue;
      kept.handOns = Math.max(kept.handOns, handOns);
      kept.origin = 'inherited';
    }
    peer.running = new Map();
  }

  /** Fills the free slots. Returns the events that need no claim. */
  #choose(nowMs: number): Kept<Event>[] {
    const isOwner = this.#term !== undefined;
    if (isOwner ? !this.#hasTakenOver(nowMs) : !this.#mayRun) return [];
    const starts: Kept<Event>[] = [];
    const busy = this.line.peers.filter(({ running }) => running.size > 0);
    // The owner also counts what its predecessor is still running, to keep the order of events.
    const elsewhere = isOwner ? busy.reduce((sum, { running }) => sum + running.size, 0) : 0;
    for (const kept of isOwner ? this.#backlog.values() : this.#backlog.lacked) {
      const { key, origin } = kept;
      if (this.#runs.size + elsewhere >= this.#concurrency || this.#isRunningAlone) break;
      if (this.#runs.has(key) || busy.some(({ running }) => running.has(key))) continue;
      if (this.#firstHolder(kept) !== this.#options.self) continue;
      const handOns = kept.handOns + (origin === 'own' ? 0 : 1);
      if (isOwner && origin === 'new') {
        if (!this.#isStillOwner(nowMs)) break;
        this.#runs.set(key, { state: 'started', kept, handOns: 0 });
        starts.push(kept);
      } else if (handOns <= handOnLimit) {
        if (handOns === handOnLimit && this.#runs.size > 0) break;
        const change = this.#exchanges.changed();
        this.#runs.set(key, { state: 'claimed', kept, handOns, change });
      } else {
        this.#options.abandoned(kept.event);
        this.#backlog.finish(key, 'elsewhere');
        this.#exchanges.changed();
      }
    }
    return starts;
  }

  /** An event has its last chance alone, so that one that kills its agent takes no other with it. */
  get #isRunningAlone(): boolean {
    const [first] = this.#runs.values();
    return first?.handOns === handOnLimit;
  }

  #isStillOwner(nowMs: number): boolean {
    const exchanges = this.#exchanges;
    const successor = this.line.witnesses
      .map((name) => this.line.peer(name, nowMs))
      .find(
        ({ standing, silentSinceMs }) => standing === 'candidate' && silentSinceMs === undefined,
      );
    if (successor === undefined) return true;
    if (this.#recheck === undefined && nowMs - exchanges.freshMs < recheck.staleMs) return true;
    // This node may also have been paused in the middle of a check.
    if (this.#recheck === undefined || nowMs - this.#recheck.sinceMs >= recheck.staleMs)
      this.#recheck = { change: exchanges.changed(), sinceMs: nowMs };
    const { change, sinceMs } = this.#recheck;
    const mayWait = nowMs - sinceMs < recheck.waitMs;
    if (mayWait && !exchanges.hasConfirmed(successor, change)) return false;
    this.#recheck = undefined;
    exchanges.freshMs = nowMs;
    return true;
  }

  /** Members that haven't noticed its restart talk to this node, so it is about to meet them. */
  #expectsOthers(nowMs: number): boolean {
    const sinceMs = this.#addressedMs ?? Number.NEGATIVE_INFINITY;
    return this.line.view.isAlone && nowMs - sinceMs < patienceMs;
  }

  get #mayRun(): boolean {
    return this.#end === undefined && this.line.view.hasQuorum && this.line.rank !== -1;
  }

  /** Whether the owner has learned from its witnesses what they have finished and kept. */
  #hasTakenOver(nowMs: number): boolean {
    const term = this.#term;
    if (term === undefined || this.#expectsOthers(nowMs)) return false;
    const peers = this.line.witnesses.map((name) => this.line.peer(name, nowMs));
    if (peers.filter((peer) => this.#isAwaited(peer, nowMs)).length > 0) return false;
    if (!term.isSettled) this.#backlog.inherit();
    term.isSettled = true;
    return true;
  }

  #isAwaited(peer: Peer, nowMs: number): boolean {
    if (this.#term === undefined || peer.standing === 'legacy') return false;
    if (this.line.isUnreachable(peer, nowMs)) return false;
    return !this.#exchanges.hasYielded(peer, this.#term.change, nowMs);
  }

  /** The first candidate that is not known to lack an event. */
  #firstHolder({ holders }: Kept<Event>): string | undefined {
    return this.line.names.find((name) => {
      const peer = this.line.find(name);
      return peer === undefined || holders?.get(peer) !== 'lacks';
    });
  }

  /** Of two claims, that of the member ahead wins. */
  #mayKeepClaim(kept: Kept<Event>): boolean {
    const { self } = this.#options;
    if (!this.#mayRun || this.#backlog.get(kept.key) === undefined) return false;
    if (this.#firstHolder(kept) !== self) return false;
    const ahead = this.line.names.slice(0, this.line.rank);
    return this.line.peers.every(({ name, running }) => {
      const run = running.get(kept.key);
      return run === undefined || !(run.isStarted || ahead.includes(name));
    });
  }

  /** A silent member behind this one is not waited for, or it would delay every event. */
  #isConfirmed(change: number, nowMs: number): boolean {
    const ahead = this.line.names.slice(0, this.line.rank);
    return [...ahead, ...this.line.witnesses].every((name) => {
      const peer = this.line.peer(name, nowMs);
      if (peer.standing === 'legacy' || this.#exchanges.hasConfirmed(peer, change)) return true;
      return peer.silentSinceMs !== undefined && !ahead.includes(name);
    });
  }

  #contacts(nowMs: number): Peer[] {
    const { line } = this;
    // Most nodes that `where` doesn't select have never had anything to do with the handler.
    const hasHistory = this.#backlog.lastSerial > 0 || line.peers.length > 0;
    if (!line.view.isSelected && !hasHistory) return [];
    const names = new Set(line.witnesses);
    for (const { name, running } of line.peers) if (running.size > 0) names.add(name);
    for (const kept of this.#backlog.lacked) names.add(this.#firstHolder(kept) ?? line.self);
    if (this.#runs.size > 0)
      for (const name of line.names.slice(0, Math.max(0, line.rank))) names.add(name);
    names.delete(line.self);
    return [...names].map((name) => line.peer(name, nowMs));
  }

  /** When a contact has to be asked, or `Infinity`. */
  #askAtMs(peer: Peer, nowMs: number): number {
    const exchanges = this.#exchanges;
    if (peer.standing === 'unknown' || peer.silentSinceMs !== undefined) return nowMs;
    const askedMs = exchanges.askedMs(peer);
    if (peer.standing === 'legacy') {
      const isOpen = ({ holders }: Kept<Event>) => holders?.get(peer) === undefined;
      const isAhead = this.#isAhead(peer);
      if (isAhead && Iterator.from(this.#backlog.values()).some(isOpen)) return nowMs;
    } else if (
      !exchanges.hasConfirmed(peer) ||
      this.#isAwaited(peer, nowMs) ||
      exchanges.hasMoreFor(peer, nowMs)
    )
      return nowMs;
    if (this.#end !== undefined) return Number.POSITIVE_INFINITY;
    const { perRank, most } = pollDelayMs;
    const delayMs = Math.min(most, Math.max(offerAfterMs, perRank * this.line.rank));
    const [oldest] = this.#backlog.values();
    if (this.#isAhead(peer) && oldest !== undefined)
      return Math.max(oldest.keptMs, askedMs) + delayMs;
    if (peer.running.size > 0) return Math.max(peer.heardMs, askedMs) + delayMs;
    const isDoubted = peer.name === this.line.names[0] && this.#doubtedMs > askedMs;
    return isDoubted ? askedMs + delayMs : Number.POSITIVE_INFINITY;
  }

  #isAhead({ name }: Peer): boolean {
    const { names, rank } = this.line;
    const index = names.indexOf(name);
    return index !== -1 && (rank === -1 || index < rank);
  }

  #ownState(): OwnState {
    const running = [...this.#runs.values()].slice(-reportLimits.running);
    return {
      hasHandler: this.#end !== 'removed' && this.line.view.isSelected,
      isOwner: this.isOwner,
      running: running.map(({ kept, handOns, state }) => [
        kept.key,
        handOns,
        state === 'started' ? 1 : 0,
      ]),
    };
  }
}
