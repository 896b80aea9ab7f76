import type { Member } from '../../swim/member.js';
import { RateTable } from '../../swim/rate-table.js';
import { type Endpoint, endpointOf, formatEndpoint } from '../../wire/endpoint.js';
import type { Ping } from '../../wire/messages.js';
import type { SerfContext } from '../context.js';
import { hasMarker } from '../marker.js';
import { isAt } from '../member.js';
import type { Members } from '../members.js';

/** Minimum interval between repairs for the same member. */
const perMemberIntervalMs = 2_000;

/** Minimum interval between any two repairs, because each one exchanges the whole member list. */
const intervalMs = 200;

/**
 * Brings back a failed member as soon as it is heard from (protocol/serf §26.3).
 *
 * A member that has missed the news of its failure, or whose refutation was lost, keeps probing as
 * usual. Its pings get acks, so neither side would notice anything until the next push/pull.
 */
export class Returns {
  readonly #context: SerfContext;
  readonly #members: Members;
  readonly #rates = new RateTable({
    intervalMs: perMemberIntervalMs,
    limit: perMemberIntervalMs / intervalMs,
  });
  #lastRepairMs = Number.NEGATIVE_INFINITY;
  #lastToldMs = Number.NEGATIVE_INFINITY;

  constructor(context: SerfContext, members: Members) {
    this.#context = context;
    this.#members = members;
  }

  /**
   * Called before a member is revived. After a long outage, the membership layer has forgotten that
   * it was dead, and accepts it without a refutation. It would never learn of that outage (§26.4).
   */
  found({ name: node, incarnation, endpoint: to, meta }: Member): void {
    const failure = this.#members.failureOf(node);
    if (failure === undefined || incarnation > failure.incarnation || !hasMarker(meta)) return;
    const { nowMs } = this.#context;
    if (nowMs - this.#lastToldMs < intervalMs) return;
    this.#lastToldMs = nowMs;
    this.#context.feedSwim({ type: 'tellDead', to, node, incarnation: failure.incarnation });
  }

  /** Called for every ping. */
  pingedBy(ping: Ping): void {
    if (this.#members.failedCount === 0) return;
    const { self, emit } = this.#context;
    const { sourceNode: node, sourceAddress, sourcePort } = ping;
    if (ping.node !== self) return;
    const to = sourceAddress && endpointOf(sourceAddress, sourcePort);
    if (to === undefined || !this.repair(node, to)) return;
    emit({ type: 'report', code: 'failedMemberHeard', node, address: formatEndpoint(to) });
  }

  /** Brings back a failed member that was heard at `to`. Returns false if it isn't time to. */
  repair(node: string, to: Endpoint): boolean {
    const { state, nowMs, emit } = this.#context;
    const failure = this.#members.failureOf(node);
    if (failure === undefined || state !== 'alive' || !isAt(failure.member, to)) return false;
    if (nowMs - this.#lastRepairMs < intervalMs || !this.#rates.allows(node, nowMs)) return false;
    this.#lastRepairMs = nowMs;
    this.#context.feedSwim({ type: 'tellDead', to, node, incarnation: failure.incarnation });
    // The member ignores that message if it has refuted it already, so ask for its state as well.
    emit({ type: 'pushPull', to, node, join: true });
    return true;
  }
}
