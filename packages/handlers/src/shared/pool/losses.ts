/**
 * Failures within this window are counted together, because a network outage is detected one member
 * at a time.
 */
const lossPeriodMs = 60_000;

interface Loss<Server> {
  readonly server: Server;
  readonly atMs: number;
}

/**
 * Tracks the servers in a pool that failed recently or whose service is down. If too many fail at
 * once, this node has probably lost its network connection, so they stay in the pool. A nearly
 * empty pool is worse than one that contains dead servers.
 */
export class Losses<Server extends { readonly name: string }> {
  readonly #maxLoss: number;
  readonly #losses = new Map<string, Loss<Server>>();
  #areKept = false;

  /** @param maxLoss If more than this fraction of the pool fails, the failed servers are kept. */
  constructor(maxLoss: number) {
    this.#maxLoss = maxLoss;
  }

  /**
   * Returns the failed servers to keep in the pool.
   *
   * @param pool The servers currently in the pool.
   * @param alive How many servers are able to serve.
   * @param failed The names of all members that have failed or whose service is down.
   */
  update(
    pool: readonly Server[],
    alive: number,
    failed: ReadonlySet<string>,
    nowMs: number,
  ): readonly Server[] {
    // Servers that returned, left or were removed from the cluster are no longer lost.
    for (const [name, { atMs }] of this.#losses) {
      const isOld = nowMs - atMs > lossPeriodMs && !this.#areKept;
      if (isOld || !failed.has(name)) this.#losses.delete(name);
    }
    for (const server of pool)
      if (failed.has(server.name) && !this.#losses.has(server.name))
        this.#losses.set(server.name, { server, atMs: nowMs });
    const { size } = this.#losses;
    this.#areKept = size > (alive + size) * this.#maxLoss;
    return this.#areKept ? [...this.#losses.values()].map(({ server }) => server) : [];
  }
}
