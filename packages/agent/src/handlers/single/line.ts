import { witnessCount, witnessesAmong } from './witnesses.js';

/** What this node knows about whether a member has the handler. */
export type Standing =
  | 'unknown'
  | 'candidate'
  /** An agent of tserf 0.1.0, which can't say. It counts as a candidate, and reports nothing. */
  | 'legacy'
  | 'absent';

/** The members that a handler's `where` selects. */
export interface View {
  /** The live ones, in failover order. This node is missing while it may own nothing. */
  readonly ranked: readonly string[];
  readonly unfit: ReadonlySet<string>;
  /** They are no candidates, but may still be running an event. */
  readonly leaving: ReadonlySet<string>;
  /** They aren't asked, and count as absent unless they speak up. */
  readonly serf: ReadonlySet<string>;
  readonly hasQuorum: boolean;
  /** Whether `where` matches this node. */
  readonly isSelected: boolean;
  /** Whether the member list has only this node, whatever `where` says. */
  readonly isAlone: boolean;
}

/** What this node knows about one instance of the handler on another member. */
export class Peer {
  readonly name: string;
  /** When this node first needed it, or heard from it. */
  readonly metMs: number;
  standing: Standing = 'unknown';
  instance: string | undefined;
  /** When the instance started, on this node's clock. */
  startedMs = Number.NEGATIVE_INFINITY;
  /** Of its latest report. */
  serial = 0;
  heardMs = Number.NEGATIVE_INFINITY;
  /** The events that it has claimed or started. */
  running: ReadonlyMap<string, { readonly handOns: number; readonly isStarted: boolean }> =
    new Map();
  /** Undefined if it has answered the latest request. */
  silentSinceMs: number | undefined;

  constructor(name: string, nowMs: number) {
    this.name = name;
    this.metMs = nowMs;
  }
}

/** How long the owner waits for a member behind it that is alive and fit, but doesn't answer. */
export const patienceMs = 10_000;

/** Maximum number of members that have spoken to this node without being in its view. */
const strangerLimit = 64;

const noMembers: View = {
  ranked: [],
  unfit: new Set(),
  leaving: new Set(),
  serf: new Set(),
  hasQuorum: false,
  isSelected: false,
  isAlone: true,
};

/**
 * The candidates for one handler, in failover order: the live members that match its `where`, except
 * those that are known to lack it. Only the front of the line is ever asked, so the cost doesn't
 * grow with the number of candidates. The first is the owner.
 */
export class Line {
  readonly self: string;
  readonly #onGone: (peer: Peer) => void;
  readonly #peers = new Map<string, Peer>();
  #view = noMembers;
  #order: { readonly names: readonly string[]; readonly witnesses: readonly string[] } | undefined;

  /** `onGone` is called for an instance that has ended, or whose member is no longer in the view. */
  constructor(self: string, onGone: (peer: Peer) => void) {
    this.self = self;
    this.#onGone = onGone;
  }

  get view(): View {
    return this.#view;
  }

  update(view: View): void {
    const wasListed = listedIn(this.#view);
    this.#view = view;
    this.#order = undefined;
    this.#forgetStrangers();
    for (const peer of this.#peers.values())
      if (!wasListed.has(peer.name)) peer.silentSinceMs = undefined;
  }

  /** The candidates. A member counts as one until it has said otherwise. */
  get names(): readonly string[] {
    return this.#ordered().names;
  }

  /** This node's place among the candidates, or -1. */
  get rank(): number {
    return this.names.indexOf(this.self);
  }

  /** The owner and its first successors. */
  get front(): readonly string[] {
    return this.names.slice(0, witnessCount + 1);
  }

  /** The other members that this node keeps up to date, and asks before it takes over. */
  get witnesses(): readonly string[] {
    return this.#ordered().witnesses;
  }

  get peers(): Peer[] {
    return [...this.#peers.values()];
  }

  find(name: string): Peer | undefined {
    return this.#peers.get(name);
  }

  peer(name: string, nowMs: number): Peer {
    const known = this.#peers.get(name);
    if (known !== undefined) return known;
    const { ranked, leaving } = this.#view;
    if (this.#peers.size >= ranked.length + leaving.size + strangerLimit) this.#forgetStrangers();
    const peer = new Peer(name, nowMs);
    this.#peers.set(name, peer);
    return peer;
  }

  standingOf(name: string): Standing {
    if (name === this.self) return 'candidate';
    const standing = this.#peers.get(name)?.standing ?? 'unknown';
    return standing === 'unknown' && this.#view.serf.has(name) ? 'absent' : standing;
  }

  setStanding(peer: Peer, standing: Standing): void {
    if (peer.standing !== standing) this.#order = undefined;
    peer.standing = standing;
  }

  /** Discards what is known about a member, which is then asked again. */
  forget(name: string): void {
    const peer = this.#peers.get(name);
    if (peer === undefined) return;
    this.#peers.delete(name);
    this.#order = undefined;
    this.#onGone(peer);
  }

  /** Whether the members that are behind a peer should stop waiting for it. */
  isUnreachable({ name, silentSinceMs }: Peer, nowMs: number): boolean {
    if (silentSinceMs === undefined) return false;
    const { unfit, leaving } = this.#view;
    return unfit.has(name) || leaving.has(name) || nowMs - silentSinceMs >= patienceMs;
  }

  #ordered() {
    if (this.#order !== undefined) return this.#order;
    const { ranked, unfit, leaving } = this.#view;
    const names = ranked.filter((name) => this.standingOf(name) !== 'absent');
    const departing = [...leaving].filter((name) => this.standingOf(name) === 'candidate');
    const witnesses = [...witnessesAmong(names, witnessCount + 1, unfit), ...departing].filter(
      (name) => name !== this.self,
    );
    this.#order = { names, witnesses };
    return this.#order;
  }

  #forgetStrangers(): void {
    const listed = listedIn(this.#view);
    for (const name of this.#peers.keys()) if (!listed.has(name)) this.forget(name);
  }
}

function listedIn({ ranked, leaving }: View): ReadonlySet<string> {
  return new Set([...ranked, ...leaving]);
}
