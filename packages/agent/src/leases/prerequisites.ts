/**
 * Resolves to a description of what a service is still waiting for, such as
 * `waiting for /etc/shop.conf`, or to undefined. Must not reject.
 */
export type Prerequisite = (service: string) => Promise<string | undefined>;

/**
 * What plugins must provide on this node before another plugin starts a service for the first time.
 * See docs/internals/protocol/rollouts.md, "First releases".
 */
export class Prerequisites {
  readonly #all = new Set<Prerequisite>();

  /** Registers a prerequisite until `signal` is aborted. */
  add(prerequisite: Prerequisite, signal: AbortSignal): void {
    if (signal.aborted) return;
    this.#all.add(prerequisite);
    signal.addEventListener('abort', () => this.#all.delete(prerequisite), { once: true });
  }

  /**
   * Resolves to the first thing that the service is waiting for, or to undefined if it may start.
   * It may take seconds.
   */
  async missingFor(service: string): Promise<string | undefined> {
    const reasons = await Promise.all([...this.#all].map((prerequisite) => prerequisite(service)));
    return reasons.find((reason) => reason !== undefined);
  }
}
