import { errorCode, reasonOf, within, withSignal } from '@tserf/agent/experimental';
import type { ClusterStatus, HandlerContext } from '@tserf/agent/plugin';
import { Alerter, type Changes, noChanges } from '../alerts/alerter.js';
import { assess, isInMaintenance } from '../alerts/assessment.js';
import { ForgottenNodes } from '../alerts/forgotten-nodes.js';
import { effectsOf } from '../alerts/incidents.js';
import { entryLimit } from '../alerts/ledger.js';
import { type Notice, type NoticeBatch, NoticeQueue } from '../alerts/notices.js';
import type { Now, Periods } from '../alerts/periods.js';
import { Stopwatches } from '../alerts/stopwatches.js';
import { keyOf } from '../alerts/subject.js';
import { alertLines, recoveryLines } from '../alerts/wording.js';
import { type Channel, type Report, RetryLaterError, sendLimitMs } from '../channels/channel.js';
import { ChannelPeers, peerLimit } from './peers.js';
import { askReasons } from './reasons.js';
import type { SavedLedger } from './saved-ledger.js';
import { type Candidate, type Peer, startingMs, takeoverMs, waitMsOf } from './turns.js';

export interface SenderHost {
  readonly context: Pick<
    HandlerContext,
    'ask' | 'inventory' | 'log' | 'members' | 'onRequest' | 'request' | 'status' | 'supervise'
  >;
  readonly node: string;
  readonly cluster?: string | undefined;
  /** The name of the request that this channel's senders exchange. */
  readonly requestName: string;
  /** False if this node cannot tell which others have the channel, and so sends on its own. */
  readonly isShared: boolean;
  readonly periods: Periods;
  /** False if only notices are sent. */
  readonly sendsAlerts: boolean;
  /** Called after each delivery attempt. `failed` means that it will be retried. */
  delivered(result: 'sent' | 'failed' | 'dropped', problem?: string): void;
}

/** The content of the next message. */
interface Due {
  readonly changes: Changes;
  readonly notices: NoticeBatch;
}

const retryMs = 30_000;

/** How long a node heeds another's pause, which may also be meant only for that node's address. */
const pauseLimitMs = 300_000;

/** Ledgers are compared this often even if nothing is due, in case a peer has missed a change. */
const idleSyncMs = 60_000;

/**
 * While waiting for its turn, a node polls its peers this many times to see whether they have sent
 * the message.
 */
const pollsPerWait = 10;

/**
 * The timeouts during shutdown. Together they must fit in the two seconds that the agent gives a
 * plugin to stop.
 */
const shutdownLimits = { syncMs: 500, sendMs: 1_300 };

/** Delivers messages to one channel, taking turns with the other nodes that have it. */
export class Sender {
  readonly #channel: Channel;
  readonly #ledger: SavedLedger;
  readonly #host: SenderHost;
  readonly #forgotten = new ForgottenNodes();
  readonly #alerter: Alerter;
  readonly #notices: NoticeQueue;
  readonly #peers: ChannelPeers;
  /** The keys of the incidents whose triggers have failed. */
  readonly #unconfirmed = new Set<string>();
  /** How long each part of the next message has been due. */
  readonly #due = new Stopwatches();
  /** Staggers nodes that are ranked too low to know about each other. */
  readonly #jitterMs = Math.random() * takeoverMs;
  readonly #startedAtMs = performance.now();
  readonly #stopping = new AbortController();
  readonly #running: Promise<void>;
  #isInMaintenance = false;
  #isFailing = false;
  #isSending = false;
  #retryAtMs = 0;
  /** Until when the channel has asked this node to wait. */
  #pausedUntilMs = 0;
  /** Since when this node has known that the channel has asked a peer to wait. */
  #peerPausedMs: number | undefined;
  #syncedAtMs = performance.now();

  constructor(channel: Channel, ledger: SavedLedger, host: SenderHost) {
    this.#channel = channel;
    this.#ledger = ledger;
    this.#host = host;
    this.#alerter = new Alerter(host.periods);
    this.#notices = new NoticeQueue(host.periods);
    this.#peers = new ChannelPeers({
      node: host.node,
      requestName: host.requestName,
      members: host.isShared ? host.context.members : () => [],
      request: host.context.request,
      state: () => ({
        fitness: this.#fitness,
        isSending: this.#isSending,
        digest: ledger.digest,
        isPaused: performance.now() < this.#pausedUntilMs,
      }),
      ledger,
    });
    if (host.isShared)
      host.context.onRequest(host.requestName, (request) => this.#peers.respond(request));
    this.#running = host.context.supervise('evaluating alerts', () => this.#step(), {
      wait: Math.min(1_000, Math.max(20, host.periods.groupWaitMs / 2)),
      signal: this.#stopping.signal,
    });
  }

  get channelName(): string {
    return this.#channel.name;
  }

  add(notice: Notice): void {
    if (!this.#channel.isIncident) this.#notices.add(notice, now());
  }

  /**
   * Sends a test message from this node right away. If the channel accepts it, this node no longer
   * counts as failing. Resolves to the problem, if some recipients did not get it.
   */
  async test(report: Report): Promise<string | undefined> {
    const problem = await withSignal([], sendLimitMs, (signal) =>
      this.#channel.send({ ...report, cluster: this.#host.cluster }, { signal }),
    );
    this.#markSent(problem);
    return problem;
  }

  /**
   * Stops the sender. Pending alerts are left to the other nodes, or to this node after its
   * restart. Pending notices would be lost, so they are sent now if no peer can send them.
   */
  async stop(): Promise<void> {
    this.#stopping.abort();
    // Wait for any delivery in progress, so that it is recorded in the ledger. There is no need to
    // wait for a hung request to a peer.
    if (this.#isSending) await within(shutdownLimits.sendMs, this.#running, undefined);
    if (!this.#isSending) await this.#sendLastNotices();
    await this.#ledger.saved();
  }

  get #self(): Candidate {
    return { name: this.#host.node, fitness: this.#fitness };
  }

  get #fitness(): Candidate['fitness'] {
    if (this.#isFailing || this.#stopping.signal.aborted) return 'failing';
    if (this.#isInMaintenance) return 'maintenance';
    return performance.now() - this.#startedAtMs < startingMs ? 'starting' : 'ready';
  }

  async #step(): Promise<void> {
    this.#peers.search(await this.#host.context.inventory());
    const sinceSyncMs = performance.now() - this.#syncedAtMs;
    const { dueForMs } = await this.#evaluate();
    if (dueForMs === undefined) return sinceSyncMs >= idleSyncMs ? this.#sync() : undefined;
    const waitMs = this.#waitMs();
    if (dueForMs < waitMs && Math.min(dueForMs, sinceSyncMs) < waitMs / pollsPerWait) return;

    // Sync first, because a peer may already have sent the message, or may no longer be able to
    // send it.
    await this.#sync();
    const { status, due, dueForMs: stillDueForMs = -1 } = await this.#evaluate();
    if (stillDueForMs < this.#waitMs() || this.#stopping.signal.aborted) return;
    this.#isSending = true;
    try {
      await this.#send(due, status);
    } finally {
      this.#isSending = false;
    }
    // Sync again, so that the peers fetch the new ledger or learn that it is now their turn.
    await this.#sync();
  }

  /**
   * Compares the status with the ledger. `dueForMs` is undefined if there is nothing to send now.
   */
  async #evaluate(): Promise<{ status: ClusterStatus; due: Due; dueForMs: number | undefined }> {
    const { node, sendsAlerts } = this.#host;
    const status = await this.#host.context.status();
    this.#isInMaintenance = isInMaintenance(status, node);
    const time = now();
    const ledger = this.#ledger;
    const assessment = this.#forgotten.correct(assess(status, node, ledger), status, ledger, time);
    const changes = sendsAlerts ? this.#alerter.due(assessment, ledger, time) : noChanges;
    const notices = this.#notices.due(this.#ledger, time);
    const parts = [
      ...changes.opened.map(({ subject }) => `open ${keyOf(subject)}`),
      ...changes.closed.map(({ subject }) => `close ${keyOf(subject)}`),
      ...notices.ids,
    ];
    const paused = assessment.unknown.map((subject) => `open ${keyOf(subject)}`);
    const agesMs = this.#due.run(time.monotonicMs < this.#retryAtMs ? [] : parts, time, paused);
    const dueForMs = agesMs.length === 0 ? undefined : Math.max(...agesMs);
    return { status, due: { changes, notices }, dueForMs };
  }

  #waitMs(): number {
    const waitMs = waitMsOf(this.#self, this.#peers.first());
    const isHeeding = performance.now() - (this.#peerPausedMs ?? -Infinity) < pauseLimitMs;
    if (isHeeding) return waitMs + pauseLimitMs;
    if (waitMs >= peerLimit * takeoverMs) return waitMs + this.#jitterMs;
    return this.#peers.isSearching ? Math.max(waitMs, takeoverMs) : waitMs;
  }

  async #sync(): Promise<void> {
    await this.#peers.sync();
    this.#syncedAtMs = performance.now();
    const isPaused = this.#peers.first().some((peer) => peer.isPaused);
    this.#peerPausedMs = isPaused ? (this.#peerPausedMs ?? this.#syncedAtMs) : undefined;
  }

  async #send({ changes, notices }: Due, status: ClusterStatus): Promise<void> {
    const subjects = changes.opened.map(({ subject }) => subject);
    const reasons = await askReasons(subjects, status, this.#host.context.ask);
    const { incidents, entries } = effectsOf(
      changes,
      this.#ledger,
      { wallMs: Date.now(), cluster: this.#host.cluster, unconfirmed: this.#unconfirmed },
      (alerts) => alertLines(alerts, status, reasons),
    );
    const lines = [
      ...alertLines(changes.opened, status, reasons),
      ...recoveryLines(changes.closed, status, this.#ledger),
      ...notices.lines,
    ];
    if (await this.#deliver({ lines, incidents }, sendLimitMs)) {
      this.#ledger.merge({ entries, notices: notices.records }, Date.now());
      this.#notices.remove(notices);
      for (const { subject } of changes.closed) this.#unconfirmed.delete(keyOf(subject));
      await this.#ledger.saved();
    } else {
      this.#alerter.deliveryFailed(changes, this.#ledger);
      for (const { action, key } of incidents)
        if (action === 'trigger' && this.#unconfirmed.size < entryLimit) this.#unconfirmed.add(key);
    }
  }

  async #sendLastNotices(): Promise<void> {
    const waiting = () => this.#notices.all(this.#ledger, now());
    if (waiting().ids.length === 0) return;
    const hasSynced = await within(
      shutdownLimits.syncMs,
      this.#peers.sync().then(() => true),
      false,
    );
    const canSend = ({ fitness, isSilent }: Peer) => fitness !== 'failing' && !isSilent;
    if (hasSynced && this.#peers.first().some(canSend)) return;
    const { lines, records } = waiting();
    if (lines.length > 0 && (await this.#deliver({ lines, incidents: [] }, shutdownLimits.sendMs)))
      this.#ledger.merge({ entries: [], notices: records }, Date.now());
  }

  /** Resolves to true if the message was sent or dropped, and to false if it should be retried. */
  async #deliver(content: Report, limitMs: number): Promise<boolean> {
    const report = { ...content, cluster: this.#host.cluster };
    const channel = this.#channel;
    try {
      const problem = await withSignal([], limitMs, (signal) =>
        channel.send(report, { signal }).catch((error) => {
          if (errorCode(error) !== 'DENIED') throw error;
          return channel.send(report, { isShort: true, signal });
        }),
      );
      this.#markSent(problem);
      return true;
    } catch (error) {
      // The refusal may come from this node's own proxy or mail relay, so let the other nodes try
      // before dropping the message.
      const isLast = this.#peers.first().every(({ fitness }) => fitness === 'failing');
      const isDropped = errorCode(error) === 'DENIED' && isLast;
      const problem = `cannot send to ${channel.name}: ${reasonOf(error)}`;
      this.#isFailing = true;
      if (isDropped) this.#host.delivered('dropped', `${problem}; the message was dropped`);
      else this.#host.delivered('failed', problem);
      const askedMs = error instanceof RetryLaterError ? error.waitMs : 0;
      this.#pausedUntilMs = performance.now() + askedMs;
      if (!isDropped) this.#retryAtMs = performance.now() + Math.max(retryMs, askedMs);
      return isDropped;
    }
  }

  #markSent(problem: string | undefined): void {
    this.#isFailing = false;
    this.#retryAtMs = 0;
    this.#pausedUntilMs = 0;
    this.#host.delivered('sent', problem && `${this.#channel.name}: ${problem}`);
  }
}

function now(): Now {
  return { monotonicMs: performance.now(), wallMs: Date.now() };
}
