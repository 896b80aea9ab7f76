import { CallError, type InputOf, type OutputOf } from '@tserf/client';
import { byCodePoint } from '@tserf/core/internal';
import type { ServiceReport } from '../health/service-report.js';
import type { NodeRecord } from '../node/node-record.js';
import { leaseLimits } from './limits.js';
import { Prerequisites } from './prerequisites.js';
import type { LeaseHolder, leaseProtocol } from './protocol.js';

/** A lease expires this long after it was granted or last renewed. */
export const leaseTtlMs = 30_000;

const offerTtlMs = 60_000;
const waiterTtlMs = 15_000;

/** Maximum number of outstanding offers. Beyond it, the oldest is dropped. */
const offerLimit = 4_096;

/**
 * The leases on this node, as its plugins see them. See docs/internals/protocol/rollouts.md,
 * "Leases".
 */
export interface LocalLeases {
  /** The holder of the live lease with this fencing token, if the lease covers `key`. */
  holderOfToken(token: string, key: string): LeaseHolder | undefined;
  /** Returns a holder of any of the keys, preferring one that is not preemptible. */
  holderOf(keys: readonly string[]): LeaseHolder | undefined;
  /**
   * Revokes the lease that covers `key` if it belongs to this holder. Returns whether a lease was
   * revoked.
   */
  revoke(holderId: string, key: string): boolean;
  /**
   * Returns a service's cached availability without running its checks, or undefined if this node
   * doesn't run it.
   */
  availability(service: string): ServiceReport | undefined;
  /** The maintenance or retirement that is in effect for a node, which may be this one. */
  recordOf(node: string): NodeRecord | undefined;
  /**
   * Lets plugins delay a service's first start on this node until they have provided what it needs.
   */
  readonly prerequisites: Prerequisites;
}

/** What a `LeaseTable` needs from an agent or a simulation. */
export interface LeaseHost {
  /** A monotonic clock, in milliseconds. */
  nowMs(): number;
  /** An unguessable string of up to 64 characters. */
  newToken(): string;
  /** Returns the cached availability, or undefined if this node doesn't run the service. */
  known(service: string): ServiceReport | undefined;
  /** Resolves to the availability based on a fresh check. Never rejects. */
  probe(service: string): Promise<ServiceReport | undefined>;
  /** Keeps `probe` from reusing a check that has passed. Omitted by hosts that reuse none. */
  forgetPass?(service: string): void;
  /** Omitted by hosts that don't support maintenance. */
  recordOf?(node: string): NodeRecord | undefined;
}

type Queries = typeof leaseProtocol.queries;
type Input<Name extends keyof Queries> = InputOf<Queries[Name]>;
type Output<Name extends keyof Queries> = OutputOf<Queries[Name]>;

/** A lease, or a waiter's position in the queue. */
interface Claim {
  holder: LeaseHolder;
  readonly keys: readonly string[];
  expiresMs: number;
  /** The highest `seq` seen, so that a replayed message cannot extend the claim. */
  seq: number;
}

interface Lease extends Claim {
  readonly services: readonly string[];
}

/**
 * The leases and waiters of one node, in memory. It has no I/O, clock or timer of its own. See
 * docs/internals/protocol/rollouts.md, "Leases".
 */
export class LeaseTable implements LocalLeases {
  /**
   * Implements `leaseProtocol` for validated inputs. `acquire` and `wait` fail with a `BUSY`
   * `CallError` if the table is full.
   */
  readonly queries = {
    survey: (input: Input<'survey'>) => this.#survey(input),
    acquire: (input: Input<'acquire'>) => this.#acquire(input),
    renew: (input: Input<'renew'>) => this.#renew(input),
    wait: (input: Input<'wait'>) => this.#wait(input),
    release: (input: Input<'release'>) => this.#release(input),
  };
  readonly prerequisites = new Prerequisites();
  readonly #host: LeaseHost;
  // Each token appears in at most one of these maps.
  readonly #offers = new Map<string, { readonly expiresMs: number }>();
  readonly #leases = new Map<string, Lease>();
  readonly #waiters = new Map<string, Claim>();

  constructor(host: LeaseHost) {
    this.#host = host;
  }

  readonly holderOfToken: LocalLeases['holderOfToken'] = (token, key) => {
    this.#expire();
    const lease = this.#leases.get(token);
    return lease?.keys.includes(key) ? lease.holder : undefined;
  };

  readonly holderOf: LocalLeases['holderOf'] = (keys) => {
    this.#expire();
    const holders = covering(this.#leases, keys).map(([, { holder }]) => holder);
    return holders.find(({ isPreemptible }) => !isPreemptible) ?? holders[0];
  };

  readonly revoke: LocalLeases['revoke'] = (holderId, key) => {
    this.#expire();
    const [token] =
      covering(this.#leases, [key]).find(([, { holder }]) => holder.id === holderId) ?? [];
    return token !== undefined && this.#leases.delete(token);
  };

  readonly availability: LocalLeases['availability'] = (service) => this.#host.known(service);

  readonly recordOf: LocalLeases['recordOf'] = (node) => this.#host.recordOf?.(node);

  /** The holders of all live leases, with the services that they cover. */
  list(): { readonly holder: LeaseHolder; readonly services: readonly string[] }[] {
    this.#expire();
    return Array.from(this.#leases.values(), ({ holder, services }) => ({ holder, services }));
  }

  #survey({ keys, services }: Input<'survey'>): Output<'survey'> {
    const holder = this.holderOf(keys);
    const waiter = this.#firstWaiter(keys);
    return {
      offer: this.#newOffer(),
      services: [...new Set(services)].flatMap((service) => this.#host.known(service) ?? []),
      ...(holder && { holder }),
      ...(waiter && { waiter }),
    };
  }

  async #acquire({ token, keys, services, holder }: Input<'acquire'>): Promise<Output<'acquire'>> {
    this.#expire();
    if (!this.#leases.has(token)) {
      if (!this.#offers.has(token) && !this.#waiters.has(token)) return { status: 'expired' };
      const current = this.holderOf(keys);
      const mayPreempt = current?.isPreemptible && !holder.isPreemptible;
      if (current !== undefined && !mayPreempt) return { status: 'held', by: current };
      for (const [preempted] of covering(this.#leases, keys)) this.#leases.delete(preempted);
      refuseIfFull(this.#leases, 'leases');
      this.#forget(token);
      const expiresMs = this.#host.nowMs() + leaseTtlMs;
      const distinct = [...new Set(services)];
      this.#leases.set(token, { holder, keys, services: distinct, expiresMs, seq: -1 });
      // A whole rollout can be over before a pass from the previous lease has expired.
      for (const service of distinct) this.#host.forgetPass?.(service);
    }
    const reports = await this.#probe(token);
    return reports ? { status: 'granted', services: reports } : { status: 'expired' };
  }

  async #renew({ token, seq, isPaused }: Input<'renew'>): Promise<Output<'renew'>> {
    this.#expire();
    const lease = this.#leases.get(token);
    if (lease !== undefined && seq > lease.seq) lease.holder = { ...lease.holder, isPaused };
    if (lease !== undefined) this.#extend(lease, seq, leaseTtlMs);
    const reports = await this.#probe(token);
    return reports ? { status: 'renewed', services: reports } : { status: 'expired' };
  }

  #wait({ token, seq, keys, holder }: Input<'wait'>): Output<'wait'> {
    this.#expire();
    if (this.#offers.has(token)) {
      refuseIfFull(this.#waiters, 'waiters');
      this.#forget(token);
      this.#waiters.set(token, { holder, keys, expiresMs: this.#host.nowMs() + waiterTtlMs, seq });
    }
    const waiter = this.#waiters.get(token);
    if (waiter === undefined) return { status: 'expired' };
    this.#extend(waiter, seq, waiterTtlMs);
    const current = this.holderOf(waiter.keys);
    if (current?.isPreemptible === false) return { status: 'behind', holder: current };
    const first = this.#firstWaiter(waiter.keys);
    const isBehind = first !== undefined && byArrival(first, waiter.holder) < 0;
    return isBehind ? { status: 'behind', holder: first } : { status: 'next' };
  }

  #release({ token }: Input<'release'>): null {
    this.#expire();
    this.#forget(token);
    return null;
  }

  /**
   * Checks a lease's services. Resolves to undefined if the lease doesn't exist or is lost during
   * the checks.
   */
  async #probe(token: string): Promise<ServiceReport[] | undefined> {
    const services = this.#leases.get(token)?.services ?? [];
    const reports = await Promise.all(services.map((service) => this.#host.probe(service)));
    this.#expire();
    return this.#leases.has(token) ? reports.flatMap((report) => report ?? []) : undefined;
  }

  #newOffer(): string {
    const [oldest] = this.#offers.keys();
    if (oldest !== undefined && this.#offers.size >= offerLimit) this.#offers.delete(oldest);
    const offer = this.#host.newToken();
    this.#offers.set(offer, { expiresMs: this.#host.nowMs() + offerTtlMs });
    return offer;
  }

  #firstWaiter(keys: readonly string[]): LeaseHolder | undefined {
    const holders = covering(this.#waiters, keys).map(([, { holder }]) => holder);
    return holders.sort(byArrival)[0];
  }

  #extend(claim: Claim, seq: number, ttlMs: number): void {
    if (seq <= claim.seq) return;
    claim.seq = seq;
    claim.expiresMs = this.#host.nowMs() + ttlMs;
  }

  #forget(token: string): void {
    for (const table of [this.#offers, this.#leases, this.#waiters]) table.delete(token);
  }

  #expire(): void {
    const nowMs = this.#host.nowMs();
    // Offers are never extended, so they expire in order.
    for (const [token, { expiresMs }] of this.#offers) {
      if (expiresMs > nowMs) break;
      this.#offers.delete(token);
    }
    for (const table of [this.#leases, this.#waiters])
      for (const [token, { expiresMs }] of table) if (expiresMs <= nowMs) table.delete(token);
  }
}

/** Returns the claims on any of the keys, with their tokens. */
function covering(claims: ReadonlyMap<string, Claim>, keys: readonly string[]): [string, Claim][] {
  const keySet = new Set(keys);
  return [...claims].filter(([, claim]) => claim.keys.some((key) => keySet.has(key)));
}

function byArrival(a: LeaseHolder, b: LeaseHolder): number {
  return a.sinceMs - b.sinceMs || byCodePoint(a.id, b.id);
}

function refuseIfFull(claims: ReadonlyMap<string, Claim>, what: 'leases' | 'waiters'): void {
  if (claims.size < leaseLimits.claims) return;
  throw new CallError(
    'BUSY',
    `this node already has ${leaseLimits.claims} ${what}: try again later`,
  );
}
