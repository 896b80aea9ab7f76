import { firstItems, printable } from '@tserf/core/internal';
import { serviceLimit } from '../health/protocol.js';
import { propagationMs } from '../health/service-report.js';
import type { RetirementReport } from '../node/node-record.js';
import type { CallFunctions } from '../plugins/calls.js';
import { reasonOf } from '../system/reason-of.js';
import { admit } from './admission.js';
import { MaintenanceAntiEntropy } from './anti-entropy.js';
import { checkCommand, submitCommand } from './coordinator.js';
import { liveNames, type MaintenanceHost } from './host.js';
import {
  type maintenanceProtocol,
  messageLimit,
  reportLimit,
  type StoreReply,
} from './protocol.js';
import { trustedUntilMs } from './verifier.js';

/** The average interval between two rounds of anti-entropy and housekeeping. */
const roundMs = 10_000;

/**
 * Expected number of members that react immediately when a node joins or leaves. If no member
 * reacts, the periodic rounds do the work later.
 */
const reactingMembers = 4;

/** How long a retired node waits for `tserf retire` to fetch its report, and how often it looks. */
const reportWaitMs = { limit: 5_000, poll: 500 };

type Protocol = typeof maintenanceProtocol;

/**
 * Implements maintenance and retirement on one node. An agent loads it as soon as it has a record
 * or receives a query about one.
 */
export class Maintenance {
  readonly requests: CallFunctions<Protocol['requests']> = {
    list: () => this.#host.store.table.inEffect(this.#host.clock.clockMs()),
    check: (intent) => checkCommand(this.#host, intent),
    submit: ({ text }) => {
      const submitting = submitCommand(this.#host, text);
      this.#submissions.add(submitting);
      return submitting.finally(() => this.#submissions.delete(submitting));
    },
  };
  readonly queries: CallFunctions<Protocol['queries']> = {
    describe: () => {
      const { own, firstStartMs } = this.#host.store;
      const remainingMs =
        own?.type === 'maintenance' ? Math.max(0, own.untilMs - this.#host.clock.clockMs()) : 0;
      return { services: this.#host.services().slice(0, serviceLimit), firstStartMs, remainingMs };
    },
    store: ({ text }) => this.#store(text),
    retirement: () => {
      if (!this.#isRetiring) return { status: 'not-retired' };
      if (this.#report === undefined) return { status: 'stopping' };
      this.#isReportFetched = true;
      return { status: 'finished', ...this.#report };
    },
    compare: ({ digest, isReply }, { from }) => {
      if (digest === this.#antiEntropy.digest) return [];
      if (!isReply) this.#inBackground(this.#antiEntropy.compareWith(from, { isReply: true }));
      return this.#antiEntropy.keys;
    },
    fetch: ({ keys }) => this.#antiEntropy.recordsFor(keys),
  };
  readonly #host: MaintenanceHost;
  readonly #antiEntropy: MaintenanceAntiEntropy;
  readonly #submissions = new Set<Promise<unknown>>();
  #hasRounds = false;
  #isRetiring = false;
  #report: RetirementReport | undefined;
  #isReportFetched = false;
  #saveProblem: string | undefined;

  constructor(host: MaintenanceHost) {
    this.#host = host;
    this.#antiEntropy = new MaintenanceAntiEntropy(host, () => this.#settle());
    this.#startRounds();
    if (host.store.isRetiring) this.#inBackground(this.#settle());
  }

  /**
   * Syncs records with joining members immediately, because one of the records may be about them.
   */
  membersJoined(names: readonly string[]): void {
    if (!this.#hasRounds) return;
    for (const name of names)
      if (name !== this.#host.self && this.#shouldReact())
        this.#inBackground(this.#antiEntropy.compareWith(name, { isReply: false }));
  }

  membersLeft(): void {
    if (this.#shouldReact()) this.#inBackground(this.#pruneRetired());
  }

  async #store(text: string): Promise<StoreReply> {
    const refusal = await admit(this.#host, text);
    if (refusal !== undefined) return { status: 'refused', reason: refusal.slice(0, messageLimit) };
    const { isDrained, problem } = await this.#settle();
    this.membersLeft();
    return { status: 'stored', isDrained, problem: problem?.slice(0, messageLimit) };
  }

  /**
   * Saves the records, and applies this node's own record even if saving fails, because a full disk
   * is a common reason for maintenance.
   */
  async #settle(): ReturnType<MaintenanceHost['applyOwnRecord']> {
    const host = this.#host;
    const [saveProblem, own] = await Promise.all([host.store.save(), host.applyOwnRecord()]);
    if (saveProblem !== undefined && saveProblem !== this.#saveProblem)
      host.log('ERR', `agent: The maintenance records will be lost on restart: ${saveProblem}`);
    this.#saveProblem = saveProblem;
    this.#startRounds();
    if (host.store.own?.type === 'retired' && !this.#isRetiring) this.#inBackground(this.#retire());
    return { isDrained: own.isDrained, problem: own.problem ?? saveProblem };
  }

  async #retire(): Promise<void> {
    const host = this.#host;
    this.#isRetiring = true;
    host.log(
      'WARN',
      `agent: ${printable(host.store.own?.by ?? '')} has retired this node, so it is leaving the cluster`,
    );
    await host.clock.pause(propagationMs, host.signal);
    if (host.signal.aborted) return;
    this.#report = await this.#retirePlugins();
    // The command may have been submitted through this agent, so let that request finish.
    await Promise.allSettled(this.#submissions);
    const { limit, poll } = reportWaitMs;
    for (let waitedMs = 0; !this.#isReportFetched && waitedMs < limit; waitedMs += poll)
      await host.clock.pause(poll, host.signal);
    if (!host.signal.aborted) await host.exit();
  }

  async #retirePlugins(): Promise<RetirementReport> {
    const host = this.#host;
    const { notes, problems } = await host.retirePlugins();
    for (const note of notes) host.log('INFO', `agent: ${printable(note)}`);
    for (const problem of problems) host.log('ERR', `agent: ${printable(problem)}`);
    if (problems.length === 0 && !host.signal.aborted) {
      host.store.finishRetiring();
      await this.#settle();
    }
    const clipped = (lines: readonly string[]) =>
      firstItems(lines, reportLimit).map((line) => line.slice(0, messageLimit));
    return { notes: clipped(notes), problems: clipped(problems) };
  }

  #startRounds(): void {
    if (this.#hasRounds || this.#host.store.table.all.length === 0) return;
    this.#hasRounds = true;
    const { store, signal, supervise, clock } = this.#host;
    const round = () => (store.table.all.length > 0 ? this.#round() : undefined);
    const wait = () => clock.pause(roundMs * (0.5 + clock.random()), signal);
    void supervise('maintenance', round, { wait, waitsFirst: true, signal });
  }

  async #round(): Promise<void> {
    const { store } = this.#host;
    const hasDropped = store.table.dropObsolete(this.#host.clock.clockMs());
    const hasChanged = await this.#verifyAgain();
    if (hasDropped || hasChanged || this.#saveProblem !== undefined) await this.#settle();
    await this.#pruneRetired();
    await this.#antiEntropy.round();
  }

  /**
   * Verifies the stored commands again, because revoking a key ends any maintenance that was signed
   * with it. Resolves to whether anything changed.
   */
  async #verifyAgain(): Promise<boolean> {
    const { store } = this.#host;
    let hasChanged = false;
    for (const record of store.table.all) {
      const { command } = record;
      if (command.verb !== 'start' || command.untilMs <= this.#host.clock.clockMs()) continue;
      const untilMs = await trustedUntilMs(this.#host, record);
      const isCurrent = store.table.get('maintenance', command.node) === record;
      if (!isCurrent || untilMs === record.trustedUntilMs) continue;
      store.put({ ...record, trustedUntilMs: untilMs });
      hasChanged = true;
    }
    return hasChanged;
  }

  async #pruneRetired(): Promise<void> {
    const host = this.#host;
    const gone = host.members().filter(({ status }) => status === 'failed' || status === 'left');
    const retired = gone.filter(({ name }) => host.store.effectOn(name)?.type === 'retired');
    await Promise.all(retired.map(({ name }) => host.prune(name)));
  }

  #shouldReact(): boolean {
    return this.#host.clock.random() * liveNames(this.#host).length < reactingMembers;
  }

  #inBackground(work: Promise<unknown>): void {
    work.catch((error) => this.#logFailure(error));
  }

  #logFailure(error: unknown): void {
    if (!this.#host.signal.aborted)
      this.#host.log('WARN', `agent: Maintenance: ${reasonOf(error)}`);
  }
}
