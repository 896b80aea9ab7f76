import { randomUUID } from 'node:crypto';
import { type ClusterEvent, type SerfMember, UserEvent } from '@tserf/core';
import {
  after,
  handicapOf,
  type MemberMismatch,
  printable,
  type Timer,
  within,
} from '@tserf/core/internal';
import { eventText } from '../../node/events/event-pattern.js';
import type { Peers } from '../../node/peers.js';
import { eventKeyOf } from '../../plugins/handle-event.js';
import type { Log } from '../../system/log/log-record.js';
import { RareLog } from '../../system/log/rare-log.js';
import type { DropReason } from '../drops.js';
import type { Kept } from './backlog.js';
import type { Reply } from './exchanges.js';
import { patienceMs, type View } from './line.js';
import { keyLength, type Report, reportSchema, type SharedEvent } from './report.js';
import { handOnLimit, type Limits, type Request, Succession } from './succession.js';
import { UnkeptEvents } from './unkept-events.js';
import { askWitness, progressRequest } from './witnesses.js';

export interface SingleHost {
  self(): Pick<SerfMember, 'name'>;
  /** Returns the same array until a member changes. */
  members(): readonly SerfMember[];
  readonly peers: Pick<Peers, 'request' | 'ownersOf' | 'watchOwners'>;
  readonly log: Log;
  /** Called while there is an `ownerProblem`. */
  troubled?(): void;
}

/** What has come of giving an event to a handler. `skipped` means that it needed no run. */
export type RunOutcome = 'finished' | 'skipped' | 'unfinished';

/** The settings of an entry, and its handler. */
export interface SingleOptions extends Limits {
  readonly where: MemberMismatch;
  readonly quorum: number;
  /** Whether the handler takes an event that another candidate has passed on. */
  accepts(event: UserEvent): boolean;
  run(event: ClusterEvent): Promise<RunOutcome>;
  drop(reason: DropReason): void;
}

/** How often the decisions are taken again while something is waiting. */
const tickMs = 100;

/** Runs that follow each other without a pause let the event loop turn after this long. */
const sliceMs = 250;

/** How long the last reports may delay a stop. */
const closeLimitMs = 500;

/** Connects the decisions about a `single` handler with the cluster and the clock. */
export class SingleHandler {
  readonly #name: string;
  readonly #host: SingleHost;
  readonly #rareLog: RareLog;
  readonly #succession: Succession<UserEvent>;
  readonly #unkept: UnkeptEvents;
  readonly #stopWatching: () => void;
  /** Each settles what `take` has returned. */
  readonly #takers = new Map<UserEvent, (isFinished: boolean) => void>();
  readonly #exchanges = new Set<Promise<void>>();
  #options: SingleOptions;
  /** The member list from which the view was made. */
  #viewedMembers: readonly SerfMember[] | undefined;
  #timer: { readonly atMs: number; readonly timer: Timer } | undefined;
  /** When the event loop last had a turn, as far as this object knows. */
  #turnedMs = 0;
  #isClosed = false;

  constructor(name: string, options: SingleOptions, host: SingleHost) {
    const nowMs = performance.now();
    this.#name = name;
    this.#options = options;
    this.#host = host;
    this.#rareLog = new RareLog(host.log);
    this.#succession = new Succession<UserEvent>(
      {
        self: host.self().name,
        instance: randomUUID(),
        abandoned: (event) => this.#abandoned(event),
        overflowed: () => this.#options.drop(this.#succession.isOwner ? 'full' : 'not kept'),
        rules: {
          ltimeOf: ({ ltime }) => ltime,
          share: shared,
          accept: (key, sent) => {
            const event = received(sent);
            return keyOf(event) === key && this.#options.accepts(event) ? event : undefined;
          },
          finished: (event, where) => this.#settle(event, where === 'here'),
        },
      },
      nowMs,
    );
    this.#unkept = new UnkeptEvents(
      this.#succession.line,
      {
        run: async (event) => (await this.#options.run(event)) === 'finished',
        ignored: (event) => this.#ignored(event),
        dropped: () => this.#options.drop('full'),
        left: () => this.#succession.doubt(performance.now()),
      },
      nowMs,
    );
    this.#succession.configure(options);
    this.#stopWatching = host.peers.watchOwners({}, () => this.membersChanged());
  }

  configure(options: SingleOptions): void {
    this.#options = options;
    this.#succession.configure(options);
    this.membersChanged();
  }

  membersChanged(): void {
    this.#viewedMembers = undefined;
    this.#reconcile();
  }

  /** Resolves to true if this node has finished the event, and to false once it is clear that it won't. */
  take(event: ClusterEvent): Promise<boolean> {
    const nowMs = this.#refresh();
    const handled =
      event.type === 'user' ? this.#keep(event, nowMs) : this.#unkept.take(event, nowMs);
    this.#reconcile();
    return handled;
  }

  /** Records that a later event has replaced this one. */
  skip(event: UserEvent): void {
    this.#succession.skip(keyOf(event));
    this.#reconcileIn(tickMs);
  }

  /** Responds to `progressRequest`. */
  respond(member: string, payload: unknown): { readonly report: Report } {
    const parsed = reportSchema.safeParse(payload);
    if (!parsed.success || member === this.#host.self().name) throw new Error('invalid report');
    const report = this.#succession.respond(member, parsed.data, this.#refresh());
    this.#reconcile();
    return { report };
  }

  /** The members that have the handler, in failover order, or none without a quorum. */
  candidates(): readonly string[] {
    this.#refresh();
    const { names, view } = this.#succession.line;
    return view.hasQuorum ? names : [];
  }

  /** Has this node ask the owner whether it still has the handler. */
  doubt(): void {
    this.#succession.doubt(performance.now());
    this.#reconcile();
  }

  /** Number of events that wait here, and not for another member. */
  get waiting(): number {
    const { isOwner, isStranded, line, waiting } = this.#succession;
    return isOwner || isStranded || (line.view.isSelected && !line.view.hasQuorum) ? waiting : 0;
  }

  /** Describes the members that the handler lacks for its quorum, if any. */
  quorumProblem(): string | undefined {
    this.#refresh();
    const { quorum } = this.#options;
    const { ranked, hasQuorum } = this.#succession.line.view;
    if (quorum === 1 || hasQuorum) return undefined;
    return `it needs ${quorum} live members that match 'where', and has ${ranked.length}`;
  }

  /** Says so if events wait for a member that can't run them. */
  ownerProblem(): string | undefined {
    const { line, waiting, isStranded } = this.#succession;
    if (isStranded)
      return "it has queued events that no other member can run, but 'where' no longer selects this node";
    const { name = '', silentSinceMs = Infinity } = line.find(line.names[0] ?? '') ?? {};
    if (waiting === 0 || performance.now() - silentSinceMs < 3 * patienceMs) return undefined;
    return `its events are waiting for '${printable(name)}', which is alive, but doesn't answer on its gossip port over TCP`;
  }

  /** Returns the events that wait for this node as the owner, which no other member will then run. */
  release(): UserEvent[] {
    return this.#succession.release();
  }

  /** Starts no more runs, and resolves once the other candidates know what this node has done. */
  async close(end: 'stopping' | 'removed'): Promise<void> {
    const { hasOtherCandidates, isOwner, waiting } = this.#succession;
    const events = `${waiting} queued event(s) of '${this.#name}'`;
    if (waiting > 0 && !hasOtherCandidates)
      this.#host.log('WARN', `agent: Dropping ${events}, which no other member can take over`);
    else if (waiting > 0 && isOwner)
      this.#host.log('INFO', `agent: Leaving ${events} to the other members that have it`);
    this.#succession.end(end);
    this.#stopWatching();
    const told = async () => {
      this.#reconcile();
      while (this.#exchanges.size > 0) await Promise.all(this.#exchanges);
    };
    await within(closeLimitMs, told(), undefined);
    this.#isClosed = true;
    this.#timer?.timer.cancel();
    for (const event of this.#takers.keys()) this.#settle(event, false);
  }

  #keep(event: UserEvent, nowMs: number): Promise<boolean> {
    if (!this.#succession.take(keyOf(event), event, event.isReplayed, nowMs))
      return Promise.resolve(false);
    return new Promise((done) => this.#takers.set(event, done));
  }

  #settle(event: UserEvent, isFinished: boolean): void {
    this.#takers.get(event)?.(isFinished);
    this.#takers.delete(event);
  }

  /** Brings the view up to date, and returns the time. */
  #refresh(): number {
    const nowMs = performance.now();
    const members = this.#host.members();
    if (members === this.#viewedMembers) return nowMs;
    this.#viewedMembers = members;
    this.#succession.update(this.#viewOf(members));
    this.#unkept.update(members, nowMs);
    return nowMs;
  }

  #viewOf(members: readonly SerfMember[]): View {
    const { where, quorum } = this.#options;
    const isSelected = (member: SerfMember) => where(member) === undefined;
    const self = members.find(({ name }) => name === this.#host.self().name);
    const ranked = this.#host.peers.ownersOf(this.#name).filter(isSelected);
    const namesOf = (some: readonly SerfMember[]) => new Set(some.map(({ name }) => name));
    return {
      ranked: ranked.map(({ name }) => name),
      unfit: namesOf(ranked.filter((member) => handicapOf(member) > 0)),
      leaving: namesOf(members.filter(({ status }) => status === 'leaving').filter(isSelected)),
      // If the others take this node for a Serf member, it is up to this one to ask them.
      serf: namesOf(self?.looksLikeSerf ? [] : ranked.filter((member) => member.looksLikeSerf)),
      hasQuorum: ranked.length >= quorum,
      isSelected: self !== undefined && isSelected(self),
      isAlone: members.length === 1,
    };
  }

  #reconcile(): void {
    if (this.#isClosed) return;
    const nowMs = this.#refresh();
    this.#turnedMs = nowMs;
    this.#startRuns(nowMs);
    this.#unkept.reconcile(nowMs);
    this.#sendRequests(nowMs);
  }

  #reconcileIn(delayMs: number): void {
    const atMs = performance.now() + delayMs;
    if (this.#isClosed || atMs >= (this.#timer?.atMs ?? Infinity)) return;
    this.#timer?.timer.cancel();
    const timer = after(delayMs, () => {
      this.#timer = undefined;
      this.#reconcile();
    });
    this.#timer = { atMs, timer };
  }

  #startRuns(nowMs: number): void {
    for (const kept of this.#succession.dueRuns(nowMs)) void this.#run(kept);
  }

  async #run({ key, event }: Kept<UserEvent>): Promise<void> {
    const outcome = await this.#options.run(event);
    // A reload or the agent's stop has ended the run.
    if (outcome === 'unfinished') await new Promise<void>((go) => after(tickMs, go));
    if (outcome === 'skipped') this.#settle(event, false);
    this.#succession.ran(key, outcome !== 'unfinished');
    if (this.#isClosed) return;
    const nowMs = this.#refresh();
    // A plugin that never waits would keep this node from hearing that it is no longer the owner.
    if (nowMs - this.#turnedMs < sliceMs) this.#startRuns(nowMs);
    else this.#reconcileIn(1);
    this.#sendRequests(nowMs);
  }

  #sendRequests(nowMs: number): void {
    const { requests, isWaiting } = this.#succession.dueRequests(nowMs);
    for (const request of requests) {
      const exchange = this.#ask(request).then((reply) => {
        this.#exchanges.delete(exchange);
        this.#succession.replied(request, reply, this.#refresh());
        this.#reconcile();
      });
      this.#exchanges.add(exchange);
    }
    if (isWaiting) this.#reconcileIn(tickMs);
    if (this.ownerProblem() !== undefined) this.#host.troubled?.();
  }

  async #ask({ peer: { name }, report }: Request): Promise<Reply> {
    const payload = { handler: this.#name, report };
    const reply = await askWitness(this.#host.peers, name, progressRequest, payload);
    if (reply.type === 'empty') return 'legacy';
    if (reply.type !== 'answered') return reply.type;
    const theirs: unknown = Object(reply.answer).report;
    return theirs === undefined ? 'absent' : (reportSchema.safeParse(theirs).data ?? 'silent');
  }

  #abandoned(event: UserEvent): void {
    const text = `agent: Gave up on ${eventText(event)} for '${this.#name}' (Lamport time ${event.ltime}): it was handed on ${handOnLimit} times, and each member was gone before it had finished`;
    this.#host.log('ERR', text);
    this.#options.drop('abandoned');
  }

  #ignored(event: ClusterEvent): void {
    const text = `agent: Ignoring ${eventText(event)} for '${this.#name}': ${this.quorumProblem()}`;
    this.#rareLog.write('WARN', text);
  }
}

function keyOf(event: UserEvent): string {
  return eventKeyOf(event).slice(0, keyLength);
}

/**
 * An event for selected members is not passed on. It must run on one of those, and only they could
 * check its sender and its signature.
 */
function shared({ name, payload, ltime, id, signer }: UserEvent): SharedEvent | undefined {
  if (id !== undefined || signer !== undefined) return undefined;
  const encoded = (data: string | Uint8Array) => Buffer.from(data).toString('base64');
  return { name: encoded(name), ltime, ...(payload && { payload: encoded(payload) }) };
}

function received({ name, payload, ltime }: SharedEvent): UserEvent {
  return new UserEvent({
    name: Buffer.from(name, 'base64').toString(),
    payload: payload === undefined ? undefined : new Uint8Array(Buffer.from(payload, 'base64')),
    ltime,
    isReplayed: true,
  });
}
