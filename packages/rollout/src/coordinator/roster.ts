import { leaseTtlMs } from '@tserf/agent/plugin';
import type { Answer, RolloutHost } from '../host/host.js';
import { peersLimit } from '../protocol/limits.js';
import type { Acknowledgment } from '../protocol/messages.js';
import type { NodeState } from '../protocol/progress.js';
import { absenceText, type Census } from './census.js';
import {
  Participant,
  type ParticipantRecord,
  participantSchema,
  type RolloutContext,
} from './participant.js';
import { LeaseHeldError } from './rollout-error.js';

/** A node that takes longer to verify its version gets all steps. `apply` waits for the result, and changes nothing if it is intact. */
const verifyLimitMs = 120_000;

/** How often a silent node is asked for its lease, or to admit the spec. */
const tries = 3;

/** Of two rollouts that each got some leases, the one with the lower ID waits this long for the other to give up. */
const contendMs = 5_000;

/** How long to wait for the first health checks. */
const settleMs = 10_000;

const retryMs = 250;

/** How long an outcome is repeated to silent nodes. They learn it from other members later. */
const repeatMs = 4_000;

/** All nodes of a rollout: its targets, and the bystanders that run the same services. */
export class Roster {
  readonly all: readonly Participant[];
  readonly targets: readonly Participant[];
  readonly #context: RolloutContext;
  readonly #host: RolloutHost;

  static recordsOf({ nodes, lostPeers }: Census): ParticipantRecord[] {
    return nodes.map(({ name, role, service, offer, silence, isInMaintenance, hasLeft }) => {
      const absence = silence === undefined || isInMaintenance ? 'skipped' : 'unreachable';
      const reason = isInMaintenance ? 'it is in maintenance' : (silence ?? absenceText(hasLeft));
      return participantSchema.parse({
        name,
        service,
        token: offer,
        state: { target: 'queued', absent: absence, bystander: undefined }[role],
        reason: role === 'absent' ? reason : undefined,
        wasGone: (role !== 'target' && offer === undefined) || role === 'absent',
        isLostPeer: lostPeers.includes(name),
      });
    });
  }

  constructor(context: RolloutContext, records: readonly ParticipantRecord[]) {
    this.all = records.map((record) => new Participant(context, record));
    this.targets = this.all.filter(({ state }) => state !== undefined);
    this.#context = context;
    this.#host = context.host;
  }

  named(names: readonly string[]): Participant[] {
    const wanted = new Set(names);
    return this.all.filter(({ name }) => wanted.has(name));
  }

  inState(...states: readonly NodeState[]): Participant[] {
    return this.targets.filter(({ state }) => state !== undefined && states.includes(state));
  }

  /** Whether at least half of the targets that the rollout began with still answer. Those that have left on purpose do not count. */
  get hasQuorum(): boolean {
    const hasLeft = ({ name }: Participant) => this.#host.member(name)?.status === 'left';
    const expected = this.targets.filter((node) => !node.wasGone && !hasLeft(node));
    return 2 * expected.filter(({ lease }) => lease.isFresh).length >= expected.length;
  }

  /**
   * Acquires the lease of every reachable node. If that fails, it holds none.
   *
   * @throws {LeaseHeldError} If another rollout has one.
   * @throws {Error} If no more than half of the live targets answer.
   */
  async acquire(): Promise<void> {
    try {
      const reachable = this.all.filter(({ wasGone }) => !wasGone);
      let hasLost = false;
      // Each node's first request below shares this one.
      const holdsAny = Promise.allSettled(reachable.map((node) => node.keepLease())).then(() =>
        reachable.some(({ lease }) => lease.isFresh),
      );
      const acquisitions = reachable.map((node) =>
        this.#acquire(node, holdsAny, () => hasLost).catch((error) => {
          hasLost = true;
          throw error;
        }),
      );
      await Promise.all(acquisitions);
      const live = this.targets.filter(({ state }) => state !== 'skipped');
      const leased = live.filter(({ wasGone }) => !wasGone);
      if (2 * leased.length <= live.length)
        throw new Error(`only ${leased.length} of ${live.length} live targets answer`);
    } catch (error) {
      await this.release();
      throw error;
    }
  }

  /** Has the targets verify the spec, once it is known which of them are down. */
  async admit(): Promise<void> {
    const host = this.#host;
    const untilMs = host.nowMs() + settleMs;
    const admissions = this.inState('queued').map(async (node) => {
      while (node.availability(node.service) === 'pending' && host.nowMs() < untilMs)
        await host.pause(retryMs);
      await this.#admitOne(node);
    });
    await Promise.all(admissions);
  }

  async #admitOne(node: Participant): Promise<void> {
    const host = this.#host;
    const beganMs = host.nowMs();
    let heardMs = beganMs;
    // Admitting writes to the disk. A node that still renews its lease is only slow, so it gets more time.
    const isSlow = () => node.lease.isFresh && host.nowMs() - heardMs < leaseTtlMs;
    for (let count = 0; count < tries || isSlow(); count += 1) {
      if (count > 0) await host.pause(retryMs);
      const result = node.state === 'queued' ? await node.admit() : 'answered';
      if (result === 'verifying') heardMs = host.nowMs();
      if (result === 'answered' || heardMs - beganMs > verifyLimitMs) return;
    }
    node.skip();
  }

  /** Repeats a message until the targets, or these nodes, have acknowledged it. Resolves to whether most of those still there have. */
  async tell(
    send: (name: string) => Promise<Answer<Acknowledgment>>,
    {
      needsQuorum,
      nodes = this.targets,
    }: { readonly needsQuorum: boolean; readonly nodes?: readonly Participant[] },
  ): Promise<boolean> {
    const host = this.#host;
    const beganMs = host.nowMs();
    const expected = nodes.filter((node) => !node.isGone && node.state !== 'rejected');
    let left = expected;
    let acknowledged = 0;
    for (;;) {
      const answers = await Promise.all(left.map(({ name }) => send(name)));
      acknowledged += answers.filter(({ reply }) => reply?.status === 'ok').length;
      // A bystander need not run the plugin.
      left = left.filter(({ state }, index) => {
        const failure = answers[index]?.failure;
        return state === undefined ? failure === 'silent' : failure !== undefined;
      });
      const hasQuorum = acknowledged > 0 && 2 * acknowledged >= expected.length;
      const limitMs = needsQuorum && !hasQuorum ? leaseTtlMs : repeatMs;
      if (left.length === 0 || host.nowMs() - beganMs > limitMs) return hasQuorum;
      await host.pause(retryMs);
    }
  }

  /** Releases all leases, and tells each node some of the others that run its services. */
  async release(): Promise<void> {
    const { services } = this.#context.scope;
    const runsService = (node: Participant) =>
      services.some(
        (service) => ![undefined, 'empty', 'gone'].includes(node.availability(service)),
      );
    const lost = this.all.filter(({ isLostPeer }) => isLostPeer);
    // One more than the limit, because each node is left out of its own list.
    const peers = [...this.all.filter(runsService), ...lost]
      .map(({ name }) => name)
      .slice(0, peersLimit + 1);
    const reachable = this.all.filter((node) => !node.isGone);
    for (const node of this.all) node.stop();
    await Promise.all(reachable.map(({ lease }) => lease.release(peers)));
  }

  async #acquire(
    node: Participant,
    holdsAny: Promise<boolean>,
    hasLost: () => boolean,
  ): Promise<void> {
    const host = this.#host;
    const untilMs = host.nowMs() + contendMs;
    for (let silences = 0; silences < tries && !hasLost(); ) {
      const result = await node.keepLease();
      if (result.status === 'held') {
        const isJunior = result.by.id <= this.#context.holder.id;
        // A rival that has all the leases has started, and will not give up.
        if (isJunior || host.nowMs() > untilMs || !(await holdsAny))
          throw new LeaseHeldError(result.by);
        await host.pause(retryMs);
      } else if (result.status === 'silent') silences += 1;
      else return node.startRenewing();
    }
    if (hasLost()) return;
    node.wasGone = true;
    if (node.state !== undefined) node.skip();
  }
}
