import type { ManagedService } from '../host/host.js';

/**
 * Measures how long a resource's services fail during one change. The time counts only if the change
 * is rolled back, because a successful restart is planned, like maintenance.
 */
export class ChangeDowntime {
  readonly #totalMs = new Map<string, number>();
  #failing: { readonly service: string; readonly sinceMs: number } | undefined;
  #reason: string | undefined;

  /** Notes which service is failing from `atMs` on, if any. */
  observe(service: string | undefined, atMs: number): void {
    const last = this.#failing;
    if (last !== undefined)
      this.#totalMs.set(last.service, (this.#totalMs.get(last.service) ?? 0) + atMs - last.sinceMs);
    this.#failing = service === undefined ? undefined : { service, sinceMs: atMs };
  }

  markFailed(message: string): void {
    this.#reason = `during a change: ${message}`;
  }

  of(service: string): ManagedService['downtime'] {
    const forMs = this.#totalMs.get(service);
    return forMs && this.#reason ? { forMs, reason: this.#reason } : undefined;
  }

  clear(): void {
    this.#totalMs.clear();
    this.#failing = undefined;
    this.#reason = undefined;
  }
}
