import { type Endpoint, formatEndpoint } from '../../wire/endpoint.js';
import type { JoinOutcome, JoinState } from '../join-state.js';

/** How long lookups and silent addresses may prolong the first attempt. */
const attemptLimitMs = 30_000;

const refusedLimitMs = 600_000;

/** A node that is alone tries its seeds more often than this, so an older refusal is out of date. */
const refusalLifeMs = 90_000;

/** Maximum number of refusals to remember. One is enough to decide, so further ones are ignored. */
const refusalLimit = 256;

/** Derives the `JoinState` from what has happened since the node started. */
export class FirstJoin {
  /** Undefined until the application's own attempt has ended. */
  #search: { readonly sinceMs: number; readonly expectsCluster: boolean } | undefined;
  /** The parts of the first attempt that have not ended. */
  readonly #pending = new Set<string>();
  /** When each address last refused this node. */
  readonly #refusals = new Map<string, number>();
  #firstRefusalMs: number | undefined;
  #hasMet = false;

  /** Whether this node has seen another member since it started. */
  get hasMet(): boolean {
    return this.#hasMet;
  }

  /** @param expectsCluster Without any seeds, a failed join is a mistake that must stop nothing. */
  begin(expectsCluster: boolean, nowMs: number): void {
    this.#search ??= { sinceMs: nowMs, expectsCluster };
  }

  waitFor(part: string): void {
    this.#pending.add(part);
  }

  /** Returns whether the first attempt was waiting for this part. */
  ended(part: string): boolean {
    return this.#pending.delete(part);
  }

  answered(from: Endpoint, outcome: JoinOutcome, nowMs: number): void {
    const address = formatEndpoint(from);
    this.ended(address);
    this.#refusals.delete(address);
    if (outcome !== 'refused' || this.#hasMet) return;
    this.#firstRefusalMs ??= nowMs;
    for (const [other, atMs] of this.#refusals)
      if (nowMs >= atMs + refusalLifeMs) this.#refusals.delete(other);
    if (this.#refusals.size < refusalLimit) this.#refusals.set(address, nowMs);
  }

  met(): void {
    this.#hasMet = true;
  }

  /** Returns the state, and when time alone will change it. */
  stateAt(nowMs: number): { state: JoinState; untilMs?: number } {
    if (this.#search === undefined) return { state: 'joining' };
    if (this.#hasMet) return { state: 'settled' };
    const { sinceMs, expectsCluster } = this.#search;
    if (this.#pending.size > 0 && nowMs < sinceMs + attemptLimitMs)
      return { state: 'joining', untilMs: sinceMs + attemptLimitMs };
    const outdatedMs = Math.max(...this.#refusals.values()) + refusalLifeMs;
    if (!expectsCluster || this.#firstRefusalMs === undefined || nowMs >= outdatedMs)
      return { state: 'settled' };
    const limitMs = this.#firstRefusalMs + refusedLimitMs;
    if (nowMs >= limitMs) return { state: 'refusedForLong', untilMs: outdatedMs };
    return { state: 'refused', untilMs: Math.min(outdatedMs, limitMs) };
  }
}
