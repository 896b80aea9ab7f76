import { type Backlog, offerAfterMs } from './backlog.js';
import { type Line, type Peer, patienceMs } from './line.js';
import { type Answer, type Report, reportLimits } from './report.js';

/** A report, or what its absence says about the member. */
export type Reply = Report | 'legacy' | 'absent' | 'silent';

/** What a report says about its sender, apart from the backlog. */
export interface OwnState {
  readonly hasHandler: boolean;
  readonly isOwner: boolean;
  readonly running: Report['running'];
}

/** The state of this node's exchanges with one peer. */
interface Link {
  /** The request that is on its way. */
  asking: Asking | undefined;
  askedMs: number;
  notBeforeMs: number;
  /** When the backlog is searched for offers again. */
  offerAtMs: number;
  /** How much of the peer's log this node has, and how much of this node's log the peer has. */
  seen: number;
  acked: number;
  /** For the peer's latest offers. */
  answers: [string, Answer][];
  /** Whether the latest exchange has left something to say. */
  hasMore: boolean;
  /** The latest `change` after which the peer was asked, and has told all that it knows. */
  confirmed: number;
  /** The same, but without taking itself for the owner or having more events to give. */
  yielded: number;
  /** Whether this node has stopped waiting for it, although it still takes itself for the owner. */
  isRival: boolean;
  /** Since when this node has been waiting for it to yield. */
  awaited: { readonly change: number; readonly sinceMs: number } | undefined;
}

interface Asking {
  readonly sentMs: number;
  readonly change: number;
  /** The peer's latest report, and the latest kept event, when the request was sent. */
  readonly peerSerial: number;
  readonly keptSerial: number;
  readonly hasMore: boolean;
}

/** How soon a peer is asked again that has not yielded yet. */
const retryMs = 50;

/** Limits of the delay after a request has failed. It grows with the silence. */
const silenceDelayMs = { least: 100, most: 5_000 };

/** How long a peer that has answered `later` gets no offers. */
const laterMs = 1_000;

/**
 * Keeps the backlogs of the candidates in step. It writes and reads their reports, and tracks what
 * each of them has been told. There is at most one request to a peer at a time, so a slow peer gets
 * fewer and larger reports, and delays no other.
 */
export class Exchanges<Event> {
  readonly #instance: string;
  readonly #startedMs: number;
  readonly #line: Line;
  readonly #backlog: Backlog<Event>;
  readonly #links = new WeakMap<Peer, Link>();
  #serial = 0;
  #change = 1;
  /** When the latest request was sent that a candidate has answered in full. */
  freshMs = Number.NEGATIVE_INFINITY;

  constructor(instance: string, line: Line, backlog: Backlog<Event>, nowMs: number) {
    this.#instance = instance;
    this.#startedMs = nowMs;
    this.#line = line;
    this.#backlog = backlog;
  }

  /** Notes that this node has something new to tell, and returns the number of that change. */
  changed(): number {
    this.#change += 1;
    return this.#change;
  }

  /** Whether a peer has heard of a change, and has told all that it had finished by then. */
  hasConfirmed(peer: Peer, change = this.#change): boolean {
    return this.#linkOf(peer).confirmed >= change;
  }

  /**
   * Whether a peer has handed everything over, after hearing of the change with which this node
   * became the owner. One that keeps disagreeing is not waited for forever.
   */
  hasYielded(peer: Peer, change: number, nowMs: number): boolean {
    const link = this.#linkOf(peer);
    if (link.yielded < change) {
      if (link.awaited?.change !== change) link.awaited = { change, sinceMs: nowMs };
      if (nowMs - link.awaited.sinceMs < patienceMs) return false;
      link.yielded = change;
      link.isRival = true;
    }
    link.awaited = undefined;
    return true;
  }

  isAsking(peer: Peer): boolean {
    return this.#linkOf(peer).asking !== undefined;
  }

  askedMs(peer: Peer): number {
    return this.#linkOf(peer).askedMs;
  }

  /** Whether an exchange with a peer is unfinished, or this node has events to offer it. */
  hasMoreFor(peer: Peer, nowMs: number): boolean {
    const { hasMore, answers } = this.#linkOf(peer);
    return hasMore || answers.length > 0 || this.#offersFor(peer, nowMs).length > 0;
  }

  mayAsk(peer: Peer, nowMs: number): boolean {
    const { asking, notBeforeMs } = this.#linkOf(peer);
    return asking === undefined && nowMs >= notBeforeMs;
  }

  /** Returns the report for a request. Pass its outcome to `replied`. */
  ask(peer: Peer, own: OwnState, nowMs: number): Report {
    const link = this.#linkOf(peer);
    const report = this.report(peer, own, nowMs);
    link.askedMs = nowMs;
    link.asking = {
      sentMs: nowMs,
      change: this.#change,
      peerSerial: peer.serial,
      keptSerial: this.#backlog.lastSerial,
      hasMore: report.finished.hasMore,
    };
    return report;
  }

  replied(asked: Peer, reply: Reply, nowMs: number): void {
    const link = this.#linkOf(asked);
    const { asking } = link;
    if (asking === undefined) throw new Error(`'${asked.name}' was not asked`);
    link.asking = undefined;
    if (typeof reply === 'object') this.#answered(asked, reply, asking, nowMs);
    // A report that has arrived in the meantime is more recent.
    else if (this.#line.find(asked.name) !== asked || asked.serial > asking.peerSerial) return;
    else if (reply === 'silent') {
      asked.silentSinceMs ??= nowMs;
      const { least, most } = silenceDelayMs;
      link.notBeforeMs = nowMs + Math.min(most, least + (nowMs - asked.silentSinceMs) / 10);
    } else this.#answeredWithoutReport(asked, reply, asking, nowMs);
  }

  report(peer: Peer, own: OwnState, nowMs: number): Report {
    const link = this.#linkOf(peer);
    const { instance } = peer;
    this.#serial += 1;
    return {
      instance: this.#instance,
      serial: this.#serial,
      ageMs: Math.round(nowMs - this.#startedMs),
      ...own,
      finished: this.#backlog.log.page(link.acked, instance),
      ...(instance !== undefined && { seen: { instance, to: link.seen } }),
      offers: this.#offersFor(peer, nowMs),
      answers: link.answers.splice(0),
    };
  }

  /** Takes in a member's report, and returns the peer that it describes. */
  merge(member: string, report: Report, nowMs: number): Peer {
    const known = this.#line.find(member);
    if (known !== undefined && known.standing !== 'unknown' && known.instance !== report.instance)
      this.#line.forget(member);
    const peer = this.#line.peer(member, nowMs);
    const link = this.#linkOf(peer);
    const { finished, seen } = report;
    peer.instance = report.instance;
    peer.silentSinceMs = undefined;
    link.notBeforeMs = nowMs;
    for (const key of finished.keys) this.#backlog.finish(key, 'elsewhere', peer.instance);
    if (finished.from <= link.seen) link.seen = Math.max(link.seen, finished.to);
    for (const [key, answer] of report.answers) {
      this.#backlog.takeAnswer(key, answer, peer);
      if (answer === 'later') link.offerAtMs = nowMs + laterMs;
    }
    link.answers = [...link.answers, ...this.#answersTo(peer, report, nowMs)].slice(
      -reportLimits.offers,
    );
    if (report.serial < peer.serial) return peer;
    peer.serial = report.serial;
    peer.heardMs = nowMs;
    link.isRival &&= report.isOwner;
    if (report.isOwner && !link.isRival) link.yielded = 0;
    peer.startedMs = nowMs - report.ageMs;
    peer.running = new Map(
      report.running.map(([key, handOns, started]) => [key, { handOns, isStarted: started === 1 }]),
    );
    link.acked = seen?.instance === this.#instance ? seen.to : 0;
    this.#line.setStanding(peer, report.hasHandler ? 'candidate' : 'absent');
    return peer;
  }

  /** Two standbys that claim one event may not know of each other, but both ask the owner. */
  #answersTo(peer: Peer, { offers, running, isOwner }: Report, nowMs: number): [string, Answer][] {
    const busy = this.#line.peers.filter((other) => other !== peer && other.running.size > 0);
    const isTaken = (key: string) => busy.some((other) => other.running.has(key));
    const answers = offers.map((offer): [string, Answer] => {
      const answer = this.#backlog.takeOffer(offer, peer, nowMs);
      return [offer.key, answer === 'lacks' && isTaken(offer.key) ? 'later' : answer];
    });
    for (const [key, , started] of isOwner ? [] : running)
      if (started === 0 && isTaken(key)) answers.push([key, 'later']);
    return answers;
  }

  #answered(asked: Peer, report: Report, asking: Asking, nowMs: number): void {
    const peer = this.merge(asked.name, report, nowMs);
    const link = this.#linkOf(peer);
    const isComplete = !report.finished.hasMore && link.seen >= report.finished.to;
    link.hasMore = !isComplete || asking.hasMore || peer !== asked;
    if (!isComplete) return;
    link.confirmed = asking.change;
    this.freshMs = Math.max(this.freshMs, asking.sentMs);
    if (!report.isOwner && report.offers.length === 0) link.yielded = asking.change;
    if (report.isOwner && link.awaited !== undefined) link.notBeforeMs = nowMs + retryMs;
  }

  #answeredWithoutReport(
    asked: Peer,
    standing: 'legacy' | 'absent',
    asking: Asking,
    nowMs: number,
  ) {
    if (asked.instance !== undefined) this.#line.forget(asked.name);
    const peer = this.#line.peer(asked.name, nowMs);
    peer.silentSinceMs = undefined;
    this.#line.setStanding(peer, standing);
    if (standing === 'absent') return;
    // Such an agent runs the events for which it ranks first among all members. It was running
    // after these had arrived, which is all that can be known.
    for (const kept of this.#backlog.values()) {
      if (kept.serial > asking.keptSerial) continue;
      if (kept.firstMember === peer.name) this.#backlog.finish(kept.key, 'elsewhere');
      else this.#backlog.noteLacking(kept, peer);
    }
  }

  #offersFor(peer: Peer, nowMs: number): Report['offers'] {
    const link = this.#linkOf(peer);
    if (peer.standing !== 'candidate' || nowMs < link.offerAtMs) return [];
    const offers = this.#backlog.offersFor(peer, nowMs);
    if (offers.length === 0 && this.#backlog.size > 0) link.offerAtMs = nowMs + offerAfterMs / 5;
    return offers;
  }

  #linkOf(peer: Peer): Link {
    const link = this.#links.get(peer) ?? newLink();
    this.#links.set(peer, link);
    return link;
  }
}

function newLink(): Link {
  return {
    asking: undefined,
    askedMs: Number.NEGATIVE_INFINITY,
    notBeforeMs: Number.NEGATIVE_INFINITY,
    offerAtMs: Number.NEGATIVE_INFINITY,
    seen: 0,
    acked: 0,
    answers: [],
    hasMore: false,
    confirmed: 0,
    yielded: 0,
    isRival: false,
    awaited: undefined,
  };
}
