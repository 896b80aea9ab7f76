import { FinishedLog } from './finished-log.js';
import type { Peer } from './line.js';
import { type Answer, type Offer, reportLimits, type SharedEvent } from './report.js';

/** How the backlog treats its events, which it doesn't otherwise look into. */
export interface EventRules<Event> {
  ltimeOf(event: Event): number;
  /** Returns undefined for an event that only the members that have received it may run. */
  share(event: Event): SharedEvent | undefined;
  /** Returns undefined unless this node's handler takes the event from another candidate. */
  accept(key: string, shared: SharedEvent): Event | undefined;
  /** Called when an event leaves the backlog. */
  finished(event: Event, where: 'here' | 'elsewhere'): void;
}

/** An event that is not known to be finished. */
export interface Kept<Event> {
  readonly key: string;
  readonly event: Event;
  readonly keptMs: number;
  /** Counts the events in the order of their arrival. */
  readonly serial: number;
  /** The member that ranked first at its arrival, with or without the handler. */
  readonly firstMember: string | undefined;
  /** How often a member that had taken it over has started it. */
  handOns: number;
  /** `inherited` if another member may have been responsible for it, and `own` once it has run here. */
  origin: 'new' | 'inherited' | 'own';
  /** What the other candidates have said about it. `wants` is followed by the event itself. */
  holders: Map<Peer, 'has' | 'wants' | 'lacks'> | undefined;
}

/** An event is offered to the other candidates once gossip should long have brought it. */
export const offerAfterMs = 500;

/** A standby hears within this time that the owner has finished an event, however far back it is. */
const overflowGraceMs = 7_000;
const overflowLimit = 65_536;

/** The events of one handler that this node keeps, and those that it knows to be finished. */
export class Backlog<Event> {
  readonly log = new FinishedLog();
  /** Maximum number of kept events. */
  limit = 0;
  /** The kept events that some other candidate lacks, and can't be given. */
  readonly lacked = new Set<Kept<Event>>();
  readonly #rules: EventRules<Event>;
  #kept = new Map<string, Kept<Event>>();
  /** When each event was turned away that is not known to be finished. */
  readonly #overflow = new Map<string, number>();
  #lastSerial = 0;

  constructor(rules: EventRules<Event>) {
    this.#rules = rules;
  }

  get size(): number {
    return this.#kept.size;
  }

  get lastSerial(): number {
    return this.#lastSerial;
  }

  /** In the order in which they are to be run. */
  values(): Iterable<Kept<Event>> {
    return this.#kept.values();
  }

  get(key: string): Kept<Event> | undefined {
    return this.#kept.get(key);
  }

  /** Keeps an event. Returns `lacks` if it is new, and otherwise why it wasn't added. */
  add(key: string, event: Event, firstMember: string | undefined, nowMs: number): Answer {
    const answer = this.#answerFor(key);
    if (answer !== 'lacks') return answer;
    this.#overflow.delete(key);
    this.#lastSerial += 1;
    this.#kept.set(key, {
      key,
      event,
      keptMs: nowMs,
      serial: this.#lastSerial,
      firstMember,
      handOns: 0,
      origin: 'new',
      holders: undefined,
    });
    return answer;
  }

  /** @param source The instance that has reported it, if any. */
  finish(key: string, where: 'here' | 'elsewhere', source?: string): void {
    this.log.add(key, source);
    this.#overflow.delete(key);
    const kept = this.#kept.get(key);
    if (kept === undefined) return;
    this.#kept.delete(key);
    this.lacked.delete(kept);
    this.#rules.finished(kept.event, where);
  }

  get hasOverflow(): boolean {
    return this.#overflow.size > 0;
  }

  /** Remembers an event that didn't fit, since another candidate may have it. Returns false if it can't. */
  turnAway(key: string, nowMs: number): boolean {
    if (this.#overflow.size >= overflowLimit) return false;
    this.#overflow.set(key, nowMs);
    return true;
  }

  /** Forgets the events that were turned away, and haven't turned up since. Returns their number. */
  takeOverflow(nowMs: number): number {
    const before = this.#overflow.size;
    for (const [key, atMs] of this.#overflow) {
      if (nowMs - atMs < overflowGraceMs) break;
      this.#overflow.delete(key);
    }
    return before - this.#overflow.size;
  }

  /** Marks all events as inherited, and puts those from other candidates in their places. */
  inherit(): void {
    const { ltimeOf } = this.#rules;
    const sorted = [...this.#kept.values()].sort((a, b) => ltimeOf(a.event) - ltimeOf(b.event));
    for (const kept of sorted) if (kept.origin === 'new') kept.origin = 'inherited';
    this.#kept = new Map(sorted.map((kept) => [kept.key, kept]));
  }

  /** Returns the next events that a peer may lack. */
  offersFor(peer: Peer, nowMs: number): Offer[] {
    const offers: Offer[] = [];
    let bytes = 0;
    for (const { key, event, handOns, keptMs, holders } of this.#kept.values()) {
      const held = holders?.get(peer);
      if (held === 'has' || held === 'lacks') continue;
      if (held === undefined && keptMs > peer.metMs && nowMs - keptMs < offerAfterMs) continue;
      const shared = held === 'wants' ? this.#rules.share(event) : undefined;
      bytes += (shared?.name.length ?? 0) + (shared?.payload?.length ?? 0);
      if (bytes > reportLimits.eventBytes) break;
      offers.push({ key, handOns, ...(shared && { event: shared }) });
      if (offers.length === reportLimits.offers) break;
    }
    return offers;
  }

  /** Takes an event from a peer if this node can, and returns the answer for the peer. */
  takeOffer({ key, handOns, event: shared }: Offer, peer: Peer, nowMs: number): Answer {
    if (shared !== undefined && this.#answerFor(key) === 'lacks') {
      const event = this.#rules.accept(key, shared);
      if (event === undefined) return 'refused';
      this.add(key, event, undefined, nowMs);
    }
    const kept = this.#kept.get(key);
    if (kept === undefined) return this.#answerFor(key);
    kept.handOns = Math.max(kept.handOns, handOns);
    if (kept.origin === 'new' && (shared !== undefined || handOns > 0)) kept.origin = 'inherited';
    this.#note(kept, peer, 'has');
    return 'has';
  }

  takeAnswer(key: string, answer: Answer, peer: Peer): void {
    const kept = this.#kept.get(key);
    if (kept === undefined) return;
    if (answer === 'later') kept.holders?.delete(peer);
    else if (answer === 'finished') this.finish(key, 'elsewhere', peer.instance);
    else if (answer === 'has') this.#note(kept, peer, 'has');
    else if (answer === 'refused' || this.#rules.share(kept.event) === undefined)
      this.noteLacking(kept, peer);
    else if (kept.holders?.get(peer) === undefined) this.#note(kept, peer, 'wants');
  }

  noteLacking(kept: Kept<Event>, peer: Peer): void {
    this.#note(kept, peer, 'lacks');
    this.lacked.add(kept);
  }

  #note(kept: Kept<Event>, peer: Peer, held: 'has' | 'wants' | 'lacks'): void {
    kept.holders ??= new Map();
    kept.holders.set(peer, held);
  }

  #answerFor(key: string): Answer {
    if (this.#kept.has(key)) return 'has';
    if (this.log.has(key)) return 'finished';
    return this.#kept.size >= this.limit ? 'later' : 'lacks';
  }
}
