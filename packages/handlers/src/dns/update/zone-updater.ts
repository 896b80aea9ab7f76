import { createHash } from 'node:crypto';
import { type Answer, decode, encode } from 'dns-packet';
import type { UpdateOptions } from '../options.js';
import { answerOf, recordOf, recordText, type ZoneRecord, zoneOf } from '../records.js';
import { maxTxtBytes } from '../wire.js';
import type { DnsConnection } from './connection.js';
import { batchesOf, type Change, queryMessage, updateMessage } from './messages.js';

/** Servers limit the number of records per name, so the registry is sharded across many names. */
const shards = Array.from({ length: 256 }, (_, index) => index.toString(16).padStart(2, '0'));

interface ZoneOptions extends Pick<UpdateOptions, 'owner' | 'max_records'> {
  readonly zone: string;
  /** In seconds, as on the wire. */
  readonly ttl: number;
}

export interface UpdateReport {
  readonly added: number;
  readonly deleted: number;
  /** Names that are in use by someone else, and were left alone. */
  readonly foreign: readonly string[];
  /** Records that exceed the per-name limit. They are added once others are deleted. */
  readonly omitted: readonly string[];
}

/**
 * Keeps a cluster's records up to date in one zone of a DNS server.
 *
 * Each record is added together with a TXT record that describes it, at `NN._OWNER.ZONE`. This
 * registry tells all agents, even after a restart, which records belong to the cluster. Only
 * registered records are ever deleted, and no records are added to names that belong to someone
 * else. Updates are idempotent, so several agents can safely update the same zone.
 */
export class ZoneUpdater {
  readonly zone: string;
  readonly #options: ZoneOptions;
  /** The registered records in text form, or undefined if the registry must be reread. */
  #registered: Set<string> | undefined;
  /** The previous update's records, in text form. */
  #previous: ReadonlySet<string> = new Set();
  #cleansUp = false;

  constructor(options: ZoneOptions) {
    this.zone = options.zone;
    this.#options = options;
  }

  /** Makes the next update compare all records with the server, in case someone changed them. */
  refresh(): void {
    this.#registered = undefined;
    this.#cleansUp = true;
  }

  /**
   * Replaces the cluster's records in the zone with `records`. Until the first `refresh`, only
   * records from the previous update are deleted.
   *
   * @throws {TserfError} If the server refuses a request or does not respond.
   */
  async update(connection: DnsConnection, records: readonly ZoneRecord[]): Promise<UpdateReport> {
    const desired = new Set(records.map(recordText));
    const known = this.#registered;
    const registered = known ?? (await this.#readRegistry(connection, shards));
    // Clear the cached registry for now, because the server's state is unknown if this update
    // fails.
    this.#registered = undefined;

    const checked = [...desired].filter((text) => !known?.has(text));
    const { existing, aliases } = await this.#lookUp(connection, checked, registered);
    // Reread the shards for unexpected records, because other agents may have written those records
    // since the registry was last read.
    const unexpected = [...existing.keys()].filter((text) => !registered.has(text));
    const touched = new Set(unexpected.map(shardOf));
    for (const text of await this.#readRegistry(connection, [...touched])) registered.add(text);

    const deleted = [...registered].filter(
      (text) => !desired.has(text) && (this.#cleansUp || this.#previous.has(text)),
    );
    const foreign = foreignNames(unexpected, registered).union(aliases);
    const missing = checked
      .filter((text) => !existing.has(text) && !foreign.has(nameOf(text)))
      // An SRV record must not point to someone else's machine.
      .filter((text) => !foreign.has(parseRecord(text).data.split(' ').at(-1) ?? ''))
      .sort();
    const added = this.#select(missing, [...existing.keys()], new Set(deleted));
    const outdated = checked.filter(
      (text) =>
        registered.has(text) && (existing.get(text) ?? this.#options.ttl) !== this.#options.ttl,
    );
    const changes = [
      ...deleted.map((text) => this.#changes('delete', text)),
      ...[...added, ...outdated].map((text) => this.#changes('add', text)),
    ];
    for (const batch of batchesOf(changes)) await connection.ask(updateMessage(this.zone, batch));

    for (const text of deleted) registered.delete(text);
    for (const text of added) registered.add(text);
    this.#registered = registered;
    this.#previous = desired;
    return {
      added: added.size,
      deleted: deleted.length,
      foreign: [...foreign],
      omitted: missing.filter((text) => !added.has(text)),
    };
  }

  /**
   * Returns all existing records with the same name and type as one of these, mapped to their TTL,
   * and the names that have a CNAME record. A server ignores other records for those.
   */
  async #lookUp(
    connection: DnsConnection,
    texts: readonly string[],
    registered: ReadonlySet<string>,
  ) {
    const queries = new Map(texts.map((text) => [groupOf(text), parseRecord(text)]));
    const existing = new Map<string, number>();
    const aliases = new Set<string>();
    const lookUps = [...queries.values()].map(async ({ name, type }) => {
      const response = await connection.ask(queryMessage(name, type));
      const answers = response.filter((answer) => answer.name.toLowerCase() === name);
      const isUnknown = (answer: Answer) => !registered.has(textOf(answer) ?? '');
      if (answers.some(isUnknown) && !(await connection.hasName(this.zone, name))) return;
      for (const answer of answers) {
        const text = textOf(answer);
        if (answer.type === 'CNAME') aliases.add(name);
        else if (text !== undefined && 'ttl' in answer) existing.set(text, answer.ttl ?? 0);
      }
    });
    await Promise.all(lookUps);
    return { existing, aliases };
  }

  /** Selects the missing records that fit within the per-name limit. */
  #select(
    missing: readonly string[],
    existing: readonly string[],
    deleted: ReadonlySet<string>,
  ): Set<string> {
    const counts = new Map<string, number>();
    const count = (text: string) => {
      const next = (counts.get(groupOf(text)) ?? 0) + 1;
      counts.set(groupOf(text), next);
      return next;
    };
    for (const text of existing) if (!deleted.has(text)) count(text);
    return new Set(missing.filter((text) => count(text) <= this.#options.max_records));
  }

  async #readRegistry(connection: DnsConnection, names: readonly string[]): Promise<Set<string>> {
    const responses = await Promise.all(
      names.map((shard) => connection.ask(queryMessage(this.#registryName(shard), 'TXT'))),
    );
    const answers = responses.flat();
    const texts = answers.flatMap((answer) =>
      answer.type === 'TXT' ? Buffer.concat(answer.data as Buffer[]).toString() : [],
    );
    return new Set(texts.filter((text) => this.#isRecord(text)));
  }

  /**
   * Whether a registry entry is a valid record. Invalid entries are ignored, because a single
   * invalid record would make the server refuse the whole update.
   */
  #isRecord(text: string): boolean {
    try {
      const { answers } = decode(encode({ answers: [answerOf(parseRecord(text), 0)] }));
      const record = answers?.[0] && recordOf(answers[0]);
      return (
        record !== undefined &&
        recordText(record) === text &&
        zoneOf(record.name, [this.zone]) !== undefined
      );
    } catch {
      return false;
    }
  }

  /** The changes for a record and its registry entry. */
  #changes(action: Change['action'], text: string): readonly Change[] {
    const { ttl } = this.#options;
    const bytes = Buffer.from(text);
    const data: Buffer[] = [];
    for (let at = 0; at < bytes.length; at += maxTxtBytes)
      data.push(bytes.subarray(at, at + maxTxtBytes));
    const entry: Answer = { type: 'TXT', name: this.#registryName(shardOf(text)), ttl, data };
    return [
      { action, record: answerOf(parseRecord(text), ttl) },
      { action, record: entry },
    ];
  }

  #registryName(shard: string): string {
    return `${shard}._${this.#options.owner}.${this.zone}`;
  }
}

/**
 * Returns the names that have only foreign records. TXT records are ignored, because they contain
 * no addresses.
 */
function foreignNames(unexpected: readonly string[], registered: ReadonlySet<string>): Set<string> {
  const own = new Set([...registered].map(nameOf));
  const others = unexpected.filter(
    (text) => !registered.has(text) && parseRecord(text).type !== 'TXT',
  );
  return new Set(others.map(nameOf).filter((name) => !own.has(name)));
}

function textOf(answer: Answer): string | undefined {
  const record = recordOf(answer);
  return record && recordText(record);
}

function shardOf(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 2);
}

/** The name and the type of a record: `web.cluster.internal A`. */
export function groupOf(text: string): string {
  return text.split(' ', 2).join(' ');
}

function nameOf(text: string): string {
  return parseRecord(text).name;
}

function parseRecord(text: string): ZoneRecord {
  const [name = '', type, ...data] = text.split(' ');
  return { name, type: type as ZoneRecord['type'], data: data.join(' ') };
}
