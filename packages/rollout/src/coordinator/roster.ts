import { leaseTtlMs, nodesWithRelease } from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import { type Answer, askEach, type RolloutHost } from '../host/host.js';
import { noResponseFrom, sampleOf } from '../protocol/limits.js';
import type { Acknowledgment } from '../protocol/messages.js';
import type { NodeState } from '../protocol/progress.js';
import type { Census } from './census.js';
import { notResponding } from './classify.js';
import {
  Participant,
  type ParticipantContext,
  type ParticipantRecord,
  participantSchema,
} from './participant.js';
import { serversOf } from './plan.js';
import { LeaseHeldError } from './rollout-error.js';

/**
 * How long to wait for a node to verify its installed version. A node that takes longer goes
 * through all the steps as if it needed the update. This is harmless, because `apply` waits for the
 * verification and does nothing if the version is intact.
 */
const verifyLimitMs = 120_000;

/** Number of attempts to acquire a lease from, or be admitted by, an unresponsive node. */
const tries = 3;

/**
 * If two rollouts have each acquired some of the leases, the rollout with the lower ID waits this
 * long for the other to back off.
 */
const contendMs = 5_000;

/** How long to wait for the first health checks. */
const settleMs = 10_000;

const retryMs = 250;

/**
 * How long to keep resending a rollout's outcome to unresponsive nodes. Nodes that miss it learn
 * the outcome from other members later.
 */
const repeatMs = 4_000;

/** All nodes of a rollout: its targets, and the bystanders that run the same services. */
export class Roster {
  readonly targets: readonly Participant[];
  readonly #all: Participant[];
  readonly #context: ParticipantContext;
  readonly #host: RolloutHost;

  static recordsOf({ nodes }: Census): ParticipantRecord[] {
    return nodes.map(({ name, role, service, offer, absence }) =>
      participantSchema.parse({
        name,
        service,
        token: offer,
        state: role === 'target' ? 'queued' : absence?.state,
        reason: absence?.reason,
        wasGone: role === 'absent' || (role === 'bystander' && offer === undefined),
        needsLease: role === 'target' || offer !== undefined,
      }),
    );
  }

  constructor(context: ParticipantContext, records: readonly ParticipantRecord[]) {
    this.#all = records.map((record) => new Participant(context, record));
    this.targets = this.all.filter(({ state }) => state !== undefined);
    this.#context = context;
    this.#host = context.host;
  }

  get all(): readonly Participant[] {
    return this.#all;
  }

  named(names: readonly string[]): Participant[] {
    const wanted = new Set(names);
    return this.all.filter(({ name }) => wanted.has(name));
  }

  inState(...states: readonly NodeState[]): Participant[] {
    return this.targets.filter(({ state }) => state !== undefined && states.includes(state));
  }

  /**
   * Whether at least half of the initial targets are still responding, not counting targets that
   * left gracefully.
   */
  get hasQuorum(): boolean {
    const hasLeft = ({ name }: Participant) => this.#host.member(name)?.status === 'left';
    const expected = this.targets.filter((node) => !node.wasGone && !hasLeft(node));
    return 2 * expected.filter(({ lease }) => lease.isFresh).length >= expected.length;
  }

  /**
   * Acquires a lease on every reachable node. On failure, releases them all.
   *
   * @throws {LeaseHeldError} If another rollout holds one of them.
   * @throws {TserfError} Unless a majority of the live targets respond.
   */
  async acquire(): Promise<void> {
    try {
      const reachable = this.all.filter(({ needsLease }) => needsLease);
      let hasLost = false;
      // This sends no extra requests, because each node's first `keepLease` call in `#acquire`
      // shares the request started here.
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
      // Without any target, the admission explains what is missing.
      if (live.length > 0 && 2 * leased.length <= live.length) throw noMajority(live);
    } catch (error) {
      await this.release();
      throw error;
    }
  }

  /**
   * Adds bystanders for the nodes that have started to run a service since the census, if the service
   * has only one node so far. That node would otherwise be restarted without a witness.
   */
  async addNewServers(): Promise<void> {
    for (const service of this.#context.scope.services) {
      if (serversOf(this.all, service).length !== 1) continue;
      for (const { name, isAlive } of nodesWithRelease(await this.#host.inventory(), service)) {
        if (this.all.some((node) => node.name === name)) continue;
        const record = participantSchema.parse({ name, wasGone: !isAlive, needsLease: isAlive });
        const node = new Participant(this.#context, record);
        this.#all.push(node);
        node.startRenewing();
      }
    }
  }

  /**
   * Asks each target to verify the spec, after waiting for its first health check to show whether
   * its service is down.
   */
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
    // Admission writes to disk. A node that still renews its lease is merely slow, so give it more
    // time.
    const isSlow = () => node.lease.isFresh && host.nowMs() - heardMs < leaseTtlMs;
    for (let count = 0; count < tries || isSlow(); count += 1) {
      if (this.#context.isUndoing()) return;
      if (count > 0) await host.pause(retryMs);
      const result = node.state === 'queued' ? await node.admit() : 'answered';
      if (result === 'verifying') heardMs = host.nowMs();
      if (result === 'answered' || heardMs - beganMs > verifyLimitMs) return;
    }
    node.skip();
  }

  /**
   * Resends a message until `nodes` (by default, the targets) have acknowledged it. Resolves to
   * true if at least half of the nodes that are still present acknowledged it.
   */
  async broadcast(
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
      const names = left.map(({ name }) => name);
      const { replies } = await askEach(names, send, { tries: 1 });
      acknowledged += [...replies.values()].filter(({ reply }) => reply?.status === 'ok').length;
      // Retry a bystander only if it timed out, since it may not be running the plugin at all.
      left = left.filter(({ name, state }) => {
        const answer = replies.get(name);
        return answer === undefined || (state !== undefined && answer.failure !== undefined);
      });
      const hasQuorum = acknowledged > 0 && 2 * acknowledged >= expected.length;
      const limitMs = needsQuorum && !hasQuorum ? leaseTtlMs : repeatMs;
      if (left.length === 0 || host.nowMs() - beganMs > limitMs) return hasQuorum;
      await host.pause(retryMs);
    }
  }

  async release(): Promise<void> {
    const reachable = this.all.filter((node) => node.isReachable);
    for (const node of this.all) node.stop();
    await Promise.all(reachable.map(({ lease }) => lease.release()));
  }

  async #acquire(
    node: Participant,
    holdsAny: Promise<boolean>,
    hasLost: () => boolean,
  ): Promise<void> {
    const host = this.#host;
    const untilMs = host.nowMs() + contendMs;
    for (let timeouts = 0; timeouts < tries && !hasLost();) {
      const result = await node.keepLease();
      if (result.status === 'held') {
        const mustYield = result.by.id <= this.#context.holder.id;
        // If this rollout got no lease at all, the other rollout has already started and will not
        // back off, so don't wait for it.
        if (mustYield || host.nowMs() > untilMs || !(await holdsAny))
          throw new LeaseHeldError(result.by);
        await host.pause(retryMs);
      } else if (result.status === 'silent') timeouts += 1;
      else return node.startRenewing();
    }
    if (hasLost()) return;
    node.wasGone = true;
    node.needsLease = false;
    if (node.state === 'queued') node.skip();
  }
}

function noMajority(live: readonly Participant[]): TserfError {
  const count = `only ${live.filter(({ wasGone }) => !wasGone).length} of ${live.length} live targets`;
  const other = live.find(({ wasGone, progress }) => wasGone && progress?.reason !== notResponding);
  const silent = sampleOf(live.filter(({ wasGone }) => wasGone).map(({ name }) => name));
  return new TserfError(
    'UNREACHABLE',
    other === undefined
      ? `${count} responded (${noResponseFrom(silent)}): see "tserf status", or leave the others out with -to`
      : `${count} can take part (${other.name}: ${other.progress?.reason}): leave the others out with -to`,
  );
}
