import { createHash } from 'node:crypto';
import { type Absence, absenceOf, type KnownNode, type StatusMember } from '../facts.js';
import { bucketCount, type Entry, inventoryLimits, type SharedEntry } from './protocol.js';

/**
 * How long a removed node is remembered, so that an agent that was offline doesn't resurrect it.
 */
export const tombstoneMs = 7 * 24 * 3_600_000;

/**
 * A tombstone increases the revision by this much, so that it wins over changes that the removing
 * agent has not seen yet.
 */
const tombstoneRevisionGap = 1_000;

/** The status of each member, by name. */
type Statuses = ReadonlyMap<string, string>;

interface Row {
  readonly entry: Entry;
  readonly bucket: number;
  readonly hash: number;
  absence: Absence | undefined;
}

/**
 * Tracks which services each agent runs, and how long each agent has been absent. The table has no
 * I/O or clock of its own. Times are in milliseconds since the epoch. See
 * docs/internals/protocol/inventory.md.
 */
export class InventoryTable {
  /** Counts the changes, so that the owner can tell when to save. */
  changes = 0;
  readonly #self: string;
  readonly #rows = new Map<string, Row>();
  readonly #digest = new Int32Array(bucketCount);
  #serviceCount = 0;

  constructor(self: string) {
    this.#self = self;
  }

  get digest(): number[] {
    return [...this.#digest];
  }

  get nodes(): KnownNode[] {
    return Array.from(this.#rows.values(), ({ entry, absence }) => ({ ...entry, absence }));
  }

  get hasPools(): boolean {
    return [...this.#rows.values()].some(({ entry }) => entry.pools !== undefined);
  }

  entryOf(node: string): Entry | undefined {
    return this.#rows.get(node)?.entry;
  }

  hasFailed(node: string): boolean {
    return this.#rows.get(node)?.absence?.cause === 'failed';
  }

  /** Replaces this node's entry. */
  setOwn(content: Omit<Entry, 'node' | 'revision'>): void {
    const revision = (this.entryOf(this.#self)?.revision ?? 0) + 1;
    this.#put({ node: this.#self, revision, ...content }, undefined);
  }

  /**
   * Applies an entry received from a peer. Returns `refuted` if the entry was about this node,
   * which has then bumped its own revision and must announce its entry.
   *
   * @param statuses The member list, which decides who stays in a full table.
   */
  merge(
    { entry, absence }: SharedEntry,
    nowMs: number,
    statuses: Statuses = new Map(),
  ): 'applied' | 'refuted' | 'ignored' {
    // Reject implausibly high revisions, because a node must always be able to refute an entry with
    // a higher revision.
    if (entry.revision > Math.max(nowMs, 2 ** 32)) return 'ignored';
    const row = this.#rows.get(entry.node);
    const order = row === undefined ? 1 : compare(entry, row);
    if (order < 0) return 'ignored';
    if (entry.node === this.#self && row !== undefined) {
      if (order === 0) return 'ignored';
      this.#put({ ...row.entry, revision: entry.revision + 1 }, undefined);
      return 'refuted';
    }
    const reported = absence && { cause: absence.cause, sinceMs: nowMs - absence.forMs };
    if (order > 0)
      return this.#makeRoomFor(entry, statuses) ? this.#put(entry, reported) : 'ignored';
    // Prefer the earliest absence time, which comes from an agent that saw the node disappear.
    if (row?.absence && reported && reported.sinceMs < row.absence.sinceMs)
      this.#setAbsence(row, reported);
    return 'ignored';
  }

  /** Exports the entries of these nodes, or of all nodes, for a peer or a file. */
  share(nowMs: number, nodes: Iterable<string> = this.#rows.keys()): SharedEntry[] {
    return [...nodes].flatMap((node) => {
      const row = this.#rows.get(node);
      if (row === undefined) return [];
      const { entry, absence } = row;
      if (absence === undefined) return { entry };
      const forMs = Math.max(0, Math.round(nowMs - absence.sinceMs));
      return { entry, absence: { cause: absence.cause, forMs } };
    });
  }

  /**
   * Returns the nodes in the buckets where a peer's digest differs, in bucket order starting at
   * `firstBucket`.
   */
  differing(digest: readonly number[], firstBucket: number): string[] {
    const turnOf = ({ bucket }: Row) => (bucket + bucketCount - firstBucket) % bucketCount;
    return [...this.#rows.values()]
      .filter(({ bucket }) => digest[bucket] !== this.#digest[bucket])
      .sort((a, b) => turnOf(a) - turnOf(b))
      .map(({ entry }) => entry.node);
  }

  /** Returns the nodes that are absent but have not been removed. */
  missing(): KnownNode[] {
    return [...this.#rows.values()]
      .filter(({ entry, absence }) => absence !== undefined && !entry.isRemoved)
      .map(({ entry, absence }) => ({ ...entry, absence }));
  }

  /** Records which nodes have disappeared or returned, and drops old tombstones. */
  observe(members: readonly StatusMember[], nowMs: number): void {
    const statuses = new Map(members.map(({ name, status }) => [name, status]));
    statuses.set(this.#self, 'alive');
    for (const [node, row] of this.#rows) {
      const absence = absenceOf(statuses.get(node), row.absence, nowMs);
      if (absence?.cause !== row.absence?.cause) this.#setAbsence(row, absence);
      if (row.entry.isRemoved && absence && nowMs - absence.sinceMs > tombstoneMs)
        this.#delete(node);
    }
  }

  /** Replaces a node's entry with a tombstone. Returns whether there was an entry to replace. */
  remove(node: string): boolean {
    const row = this.#rows.get(node);
    if (row === undefined || row.entry.isRemoved) return false;
    const revision = row.entry.revision + tombstoneRevisionGap;
    this.#put(
      {
        ...row.entry,
        revision,
        isRemoved: true,
        plugins: [],
        warnings: [],
        services: [],
        pools: undefined,
      },
      row.absence,
    );
    return true;
  }

  /**
   * Removes a service from the entries of absent nodes, once no live node has a release of it.
   * Nodes that were already absent at `removedMs` couldn't drop the service themselves, so it would
   * otherwise be reported as an outage. While other nodes have the service configured, it only
   * becomes `empty`. Returns the nodes whose entries changed.
   */
  removeService(service: string, removedMs: number): string[] {
    const rows = [...this.#rows.values()].filter(({ entry }) =>
      entry.services.some(({ name }) => name === service),
    );
    const wasAbsent = ({ absence }: Row) => absence !== undefined && absence.sinceMs <= removedMs;
    const released = rows.filter(({ entry }) => releasesOf(entry).includes(service));
    if (!released.every(wasAbsent)) return [];
    const isConfigured = !rows.every(wasAbsent);
    const replacementOf = ({ name, owner }: Entry['services'][number]) =>
      isConfigured ? [{ name, ...(owner && { owner }), condition: 'empty' } as const] : [];
    const changed = isConfigured ? released : rows;
    for (const { entry, absence } of changed) {
      const services = entry.services.flatMap((each) =>
        each.name === service ? replacementOf(each) : [each],
      );
      this.#put({ ...entry, revision: entry.revision + 1, services }, absence);
    }
    return changed.map(({ entry }) => entry.node);
  }

  /**
   * Removes ephemeral nodes that have been absent since `goneMs` or earlier. One node per service
   * is kept, so that losing all of a service's nodes still shows as an outage. The first node by
   * name is chosen, so that all agents agree.
   */
  removeEphemeral(goneMs: number, isSpared: (node: string) => boolean): void {
    const isGone = ({ entry, absence }: Row) => entry.isEphemeral && absence !== undefined;
    const rows = [...this.#rows.values()].filter(({ entry }) => !entry.isRemoved);
    const gone = rows.filter(isGone).sort((a, b) => (a.entry.node < b.entry.node ? -1 : 1));
    if (gone.length === 0) return;
    const kept = new Set(rows.flatMap((row) => (isGone(row) ? [] : releasesOf(row.entry))));
    for (const { entry, absence } of gone) {
      const services = releasesOf(entry);
      const isNeeded = services.some((service) => !kept.has(service)) || isSpared(entry.node);
      if (!isNeeded && absence !== undefined && absence.sinceMs <= goneMs) this.remove(entry.node);
      for (const service of services) kept.add(service);
    }
  }

  /**
   * Evicts rows until an entry fits, and returns whether it does. Tombstones give way to any node,
   * nodes outside the member list to members, and absent members to live ones. The latest arrivals
   * go first, because a table fills up only when it is flooded.
   */
  #makeRoomFor(entry: Entry, statuses: Statuses): boolean {
    const known = this.entryOf(entry.node);
    const added = sizeOf(entry) - (known === undefined ? 0 : sizeOf(known));
    const lacksRow = () => known === undefined && this.#rows.size >= inventoryLimits.nodes;
    const lacksServices = () => added > 0 && this.#serviceCount + added > inventoryLimits.services;
    const fits = () => !lacksRow() && !lacksServices();
    for (let rank = 0; rank < rankOf(entry, statuses) && !fits(); rank += 1)
      for (const { entry: other } of [...this.#rows.values()].reverse()) {
        if (rankOf(other, statuses) !== rank || other === known || other.node === this.#self)
          continue;
        if (lacksRow() || sizeOf(other) > 0) this.#delete(other.node);
        if (fits()) break;
      }
    return fits();
  }

  #put(entry: Entry, absence: Absence | undefined): 'applied' {
    this.#delete(entry.node);
    const bucket = hashOf(entry.node) & (bucketCount - 1);
    const row = { entry, bucket, hash: hashOfEntry(entry), absence };
    this.#rows.set(entry.node, row);
    this.#count(row, 1);
    return 'applied';
  }

  #delete(node: string): void {
    const row = this.#rows.get(node);
    if (row === undefined) return;
    this.#rows.delete(node);
    this.#count(row, -1);
  }

  #count({ entry, bucket, hash }: Row, sign: 1 | -1): void {
    this.#digest[bucket] = (this.#digest[bucket] ?? 0) ^ hash;
    this.#serviceCount += sign * sizeOf(entry);
    this.changes += 1;
  }

  #setAbsence(row: Row, absence: Absence | undefined): void {
    row.absence = absence;
    this.changes += 1;
  }
}

/** Returns the services for which a node has a release. */
export function releasesOf({ services }: Pick<Entry, 'services'>): string[] {
  return services.filter(({ condition }) => condition !== 'empty').map(({ name }) => name);
}

/** What an entry counts toward `inventoryLimits.services`. */
function sizeOf({ services, pools = [] }: Entry): number {
  return pools.reduce(
    (sum, { unused, sites = [] }) => sum + 1 + unused.length + sites.length,
    services.length,
  );
}

/** In a full table, an entry displaces those of a lower rank. */
function rankOf({ node, isRemoved }: Entry, statuses: Statuses): number {
  if (isRemoved) return 0;
  if (!statuses.has(node)) return 1;
  return statuses.get(node) === 'alive' ? 3 : 2;
}

/** Positive if `entry` wins. The hash breaks ties deterministically across agents. */
function compare(entry: Entry, row: Row): number {
  return entry.revision - row.entry.revision || hashOfEntry(entry) - row.hash;
}

function hashOfEntry(entry: Entry): number {
  return hashOf(JSON.stringify(entry, (_, value) => withSortedKeys(value)));
}

/** The order of keys depends on whether an entry was built here or parsed. */
function withSortedKeys(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
}

function hashOf(text: string): number {
  return createHash('sha256').update(text).digest().readInt32BE();
}
