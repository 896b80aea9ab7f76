import type { InputOf, OutputOf } from '@tserf/client';
import type { ServiceReport } from '../health/service-report.js';
import type { ServiceAvailability } from '../health/vocabulary.js';
import { leaseTtlMs } from './lease-table.js';
import type { LeaseHolder, leaseProtocol } from './protocol.js';

type LeaseQueries = (typeof leaseProtocol)['queries'];

/** What the holder of a lease needs from an agent or a simulation. */
export interface LeaseAsker {
  /** A monotonic clock, in milliseconds. */
  nowMs(): number;
  /**
   * Sends a query to the lease table of a member's agent. If there is no `reply` and `failure` is
   * `silent`, a retry may succeed.
   */
  askAgent<Name extends keyof LeaseQueries>(
    member: string,
    name: Name,
    input: InputOf<LeaseQueries[Name]>,
  ): Promise<{
    readonly reply?: OutputOf<LeaseQueries[Name]> | undefined;
    readonly failure?: string | undefined;
  }>;
}

/** What a lease covers on each node. See docs/internals/protocol/rollouts.md, "Leases". */
export interface LeaseScope {
  readonly keys: readonly string[];
  readonly services: readonly string[];
}

/** The key that rollouts and maintenance lease for a service. */
export function serviceKey(service: string): string {
  return `service:${service}`;
}

/** Leases are renewed three times per lifetime, so one lost renewal does no harm. */
export const renewMs = leaseTtlMs / 3;

export type LeaseResult =
  | { readonly status: 'granted' | 'renewed' | 'silent' }
  | { readonly status: 'held'; readonly by: LeaseHolder };

/** The holder's side of the lease on one node. */
export class NodeLease {
  readonly node: string;
  /** The fencing token. Until the lease is granted, this holds the node's offer. */
  token: string | undefined;
  /** When the last successful request was sent, by the monotonic clock. */
  confirmedMs = Number.NEGATIVE_INFINITY;
  readonly #host: LeaseAsker;
  readonly #scope: LeaseScope;
  readonly #holder: LeaseHolder;
  #isGranted = false;
  #isAnswering = false;
  #services: readonly ServiceReport[] = [];
  #seq = 0;
  #request: Promise<LeaseResult> | undefined;

  constructor(host: LeaseAsker, node: string, scope: LeaseScope, holder: LeaseHolder) {
    this.node = node;
    this.#host = host;
    this.#scope = scope;
    this.#holder = holder;
  }

  /**
   * Whether the node responded to the last request, and the lease has enough time left to start a
   * step.
   */
  get isFresh(): boolean {
    return this.#isAnswering && this.#host.nowMs() - this.confirmedMs < leaseTtlMs / 2;
  }

  /**
   * Returns a service's availability as of the last reply, or undefined if the node does not run
   * it.
   */
  availability(service: string): ServiceAvailability | undefined {
    return this.report(service)?.availability;
  }

  /** Like `availability`, with the details. */
  report(service: string): ServiceReport | undefined {
    return this.#services.find(({ name }) => name === service);
  }

  /** Resumes a lease that was granted before this agent restarted. */
  resume(token: string, seq: number): void {
    this.token = token;
    this.#seq = seq;
    this.#isGranted = true;
  }

  /**
   * Renews the lease, or acquires it if it has expired or was never granted. Concurrent calls share
   * one request.
   */
  keep(): Promise<LeaseResult> {
    this.#request ??= this.#keep().finally(() => {
      this.#request = undefined;
    });
    return this.#request;
  }

  async release(): Promise<void> {
    // Wait for any request in flight, which may be about to acquire the lease.
    await this.#request;
    const { token } = this;
    this.token = undefined;
    this.#isGranted = false;
    this.#isAnswering = false;
    if (token === undefined) return;
    const input = { token };
    const { failure } = await this.#host.askAgent(this.node, 'release', input);
    // Retry once, because otherwise the next rollout has to wait for the lease to expire.
    if (failure === 'silent') void this.#host.askAgent(this.node, 'release', input).catch(() => {});
  }

  async #keep(): Promise<LeaseResult> {
    const sentMs = this.#host.nowMs();
    const result = (await this.#renew()) ?? (await this.#acquire()) ?? (await this.#acquire());
    this.#isAnswering = result?.status === 'granted' || result?.status === 'renewed';
    if (this.#isAnswering) this.confirmedMs = sentMs;
    return result ?? { status: 'silent' };
  }

  /** Resolves to undefined if there is no lease to renew. */
  async #renew(): Promise<LeaseResult | undefined> {
    const { token } = this;
    if (!this.#isGranted || token === undefined) return undefined;
    this.#seq += 1;
    const input = { token, seq: this.#seq, isPaused: this.#holder.isPaused };
    const { reply } = await this.#host.askAgent(this.node, 'renew', input);
    if (reply === undefined) return { status: 'silent' };
    if (reply.status === 'renewed') {
      this.#services = reply.services;
      return reply;
    }
    this.#isGranted = false;
    this.token = undefined;
    return undefined;
  }

  /** Resolves to undefined if the offer has expired. */
  async #acquire(): Promise<LeaseResult | undefined> {
    const { node } = this;
    this.token ??= (await this.#host.askAgent(node, 'survey', this.#scope)).reply?.offer;
    if (this.token === undefined) return { status: 'silent' };
    const input = { ...this.#scope, token: this.token, holder: this.#holder };
    const { reply } = await this.#host.askAgent(node, 'acquire', input);
    if (reply === undefined) return { status: 'silent' };
    if (reply.status === 'expired') {
      this.token = undefined;
      return undefined;
    }
    if (reply.status === 'granted') {
      this.#isGranted = true;
      this.#services = reply.services;
    }
    return reply;
  }
}
