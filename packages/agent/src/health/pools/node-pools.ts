import { isDeepStrictEqual } from 'node:util';
import type { SerfMember } from '@tserf/core';
import {
  abortable,
  after,
  pause,
  printable,
  shortList,
  type Timer,
  withSignal,
} from '@tserf/core/internal';
import { alignedDelayMs } from '../../system/aligned-delay.js';
import { reasonOf } from '../../system/reason-of.js';
import {
  mayRoute,
  type PoolAnswer,
  type PoolReader,
  type PoolReading,
  type PoolServer,
  type PublishedPool,
  poolLimits,
  type ReadOccasion,
} from './pool.js';
import { PoolSummary } from './pool-summary.js';
import { isWithdrawn } from './routing.js';

export interface NodePoolsHost {
  members(): readonly Pick<SerfMember, 'name' | 'tags' | 'status'>[];
  /** The names of the nodes that run a service. */
  nodesWith?(service: string): readonly string[];
  /** The names of the nodes that any pool of a service lists as rejected or excluded. */
  nodesLeftOut?(service: string): readonly string[];
  /** Called when the result of `list` may have changed. */
  changed?(): void;
  /** Raises the warning about pools without a service, or resolves it. */
  warnOfPools?(message: string | undefined): void;
}

/** How often a pool is read when no server asks. */
const intervalMs = 1_000;

/** The minimum time between reads, however many servers ask. */
const spacingMs = 50;

const readLimitMs = 5_000;

/** The pools that this node's plugins maintain. See docs/internals/protocol/pools.md. */
export class NodePools {
  readonly #host: NodePoolsHost;
  #pools: readonly WatchedPool[] = [];

  constructor(host: NodePoolsHost) {
    this.#host = host;
  }

  /** Adds a pool, or replaces the owner's pool of that name. */
  watch(owner: object, name: string, read: PoolReader): void {
    this.#removeIf((pool) => pool.owner === owner && pool.name === name);
    if (this.#pools.length >= poolLimits.pools)
      throw new RangeError(`a node can have at most ${poolLimits.pools} pools`);
    const host = { ...this.#host, changed: () => this.#changed() };
    this.#pools = [...this.#pools, new WatchedPool(host, owner, name, read)];
  }

  remove(owner: object): void {
    this.#removeIf((pool) => pool.owner === owner);
  }

  /** Returns the pools for this node's inventory entry, or undefined until all have been read. */
  list(): PublishedPool[] | undefined {
    const listed: PublishedPool[] = [];
    let room = poolLimits.unused;
    let keptRoom = poolLimits.kept;
    let siteRoom = poolLimits.sites;
    for (const pool of this.#pools) {
      const { published } = pool;
      if (published === undefined) return undefined;
      const unused = published.unused.slice(0, room);
      const kept = published.kept?.slice(0, keptRoom);
      const sites = published.sites?.slice(0, siteRoom);
      listed.push({
        ...published,
        name: this.#nameOf(pool),
        unused,
        isTruncated: published.unused.length > room,
        ...(kept && { kept }),
        ...(sites && { sites }),
      });
      room -= unused.length;
      keptRoom -= kept?.length ?? 0;
      siteRoom -= sites?.length ?? 0;
    }
    return listed;
  }

  /** Reads all pools now, by name. */
  async read(): Promise<Record<string, PoolReading>> {
    const reading = this.#pools.map(
      async (pool) => [this.#nameOf(pool), await pool.read()] as const,
    );
    return Object.fromEntries(await Promise.all(reading));
  }

  /** Answers `poolsQuery`. */
  answer(service: string, member: string): Promise<PoolAnswer[]> {
    const pools = this.#pools.filter(({ published }) => mayRoute(published ?? {}, service));
    const answering = pools.map(async (pool): Promise<PoolAnswer> => {
      const { sites: _, ...reading } = await pool.read();
      const name = this.#nameOf(pool);
      if (reading.state !== 'up') return { name, ...reading };
      const { servers, ...rest } = reading;
      return { name, ...rest, server: servers.find(({ node }) => node === member) };
    });
    return Promise.all(answering);
  }

  /** Numbers the pools of a service that have the same name, so that its nodes can tell them apart. */
  #nameOf(pool: WatchedPool): string {
    const namesakes = this.#pools.filter(
      ({ name, published }) => name === pool.name && published?.service === pool.published?.service,
    );
    const index = namesakes.indexOf(pool);
    // A name has at most 64 characters.
    return index > 0 ? `${pool.name.slice(0, 60)}-${index + 1}` : pool.name;
  }

  #removeIf(isRemoved: (pool: WatchedPool) => boolean): void {
    const removed = this.#pools.filter(isRemoved);
    for (const pool of removed) pool.stop();
    this.#pools = this.#pools.filter((pool) => !isRemoved(pool));
    if (removed.length > 0) this.#changed();
  }

  #changed(): void {
    this.#host.changed?.();
    this.#host.warnOfPools?.(this.list()?.map(unattributedTrouble).find(Boolean));
  }
}

/** Describes trouble that no service's status shows, because the pool has no service. */
function unattributedTrouble({
  name,
  service,
  state,
  reason,
  unused,
}: PublishedPool): string | undefined {
  if (service !== undefined) return undefined;
  if (state !== 'up') return `${name} is ${state}: ${reason}`;
  const rejected = unused.filter(({ state }) => state === 'rejected').map(({ node }) => node);
  if (rejected.length === 0) return undefined;
  return `${name} rejects ${shortList(rejected, 3)}. Rollouts ignore this until the pool names its service`;
}

class WatchedPool {
  readonly owner: object;
  readonly name: string;
  readonly #summary: PoolSummary;
  readonly #host: NodePoolsHost;
  readonly #reader: PoolReader;
  readonly #stopping = new AbortController();
  /** Resolves when the next read may start. */
  #rested: Promise<void> = Promise.resolve();
  #last: PoolReading | undefined;
  #next: Promise<PoolReading> | undefined;
  #nextOccasion: ReadOccasion = 'routine';
  #timer: Timer | undefined;
  #rejected: ReadonlyMap<string, PoolServer> = new Map();

  constructor(host: NodePoolsHost, owner: object, name: string, reader: PoolReader) {
    this.#host = host;
    this.owner = owner;
    this.name = name;
    this.#reader = reader;
    this.#summary = new PoolSummary(name, performance.now());
    void this.read();
  }

  get published(): PoolSummary['published'] {
    return this.#summary.published;
  }

  /**
   * Resolves to a reading that started after this call, because an earlier one may predate the
   * caller's drain or restart. Callers that wait together share it. Never rejects.
   */
  read(occasion: ReadOccasion = 'requested'): Promise<PoolReading> {
    if (occasion === 'requested') this.#nextOccasion = occasion;
    if (this.#next !== undefined) return this.#next;
    this.#next = this.#rested.then(() => this.#readNow());
    this.#rested = this.#next.then(() => pause(spacingMs, this.#stopping.signal));
    return this.#next;
  }

  stop(): void {
    this.#stopping.abort();
    this.#timer?.cancel();
  }

  async #readNow(): Promise<PoolReading> {
    const occasion = this.#nextOccasion;
    this.#next = undefined;
    this.#nextOccasion = 'routine';
    this.#timer?.cancel();
    const reading = await withSignal([this.#stopping.signal], readLimitMs, (signal) =>
      abortable(signal, async () => this.#withRejections(await this.#reader(signal, occasion))),
    ).catch(
      (error): PoolReading => ({
        service: this.#last?.service,
        ...(this.#last?.sites && { sites: this.#last.sites }),
        state: 'unknown',
        reason: printable(reasonOf(error)).slice(0, poolLimits.reasonLength),
      }),
    );
    if (this.#stopping.signal.aborted) return reading;
    this.#timer = after(alignedDelayMs(intervalMs), () => void this.read('routine'));
    this.#last = reading;
    this.#publish(reading);
    return reading;
  }

  /** A rejected server stays so while it is checked, since it may never pass often enough in a row. */
  #withRejections(reading: PoolReading): PoolReading {
    if (reading.state !== 'up') return reading;
    const servers = reading.servers.map((server) => {
      const before = server.state === 'checking' && this.#rejected.get(server.node);
      if (!before || before.address?.port !== server.address?.port) return server;
      return { ...server, state: before.state, reason: before.reason };
    });
    const rejected = servers.filter(({ state }) => state === 'rejected');
    this.#rejected = new Map(rejected.map((server) => [server.node, server]));
    return { ...reading, servers };
  }

  #publish(reading: PoolReading): void {
    const { service } = reading;
    const before = this.published;
    const live = this.#host.members().filter(({ status }) => status === 'alive');
    const serving = live.filter(({ tags }) => !isWithdrawn(tags, service));
    this.#summary.add(reading, {
      nowMs: performance.now(),
      serving: new Set(serving.map(({ name }) => name)),
      nodesLeftOut: () => (service && this.#host.nodesLeftOut?.(service)) || [],
      nodesWithService: () => (service && this.#host.nodesWith?.(service)) || [],
    });
    if (!isDeepStrictEqual(this.published, before)) this.#host.changed?.();
  }
}
