import type { Answer, SoaAnswer } from 'dns-packet';
import { answerOf, type ZoneRecord, zoneOf } from './records.js';

export interface TableOptions {
  /** The zones that the server is authoritative for, in lowercase. */
  readonly zones: readonly string[];
  readonly ttl: number;
  /** The name of this server, for the SOA and NS records. */
  readonly serverName: string;
  /** The Unix time of the last change, in seconds. */
  readonly serial: number;
}

export interface Found {
  /** False if there is no record of any type at this name or below it. */
  readonly nameExists: boolean;
  readonly answers: readonly Answer[];
  /** Tells resolvers how long to cache a negative answer (RFC 2308 §3). */
  readonly soa: SoaAnswer;
}

/** The server's records. The whole table is replaced when membership changes. */
export class DnsRecordTable {
  readonly #options: TableOptions;
  /** The records, keyed by name and then by type. */
  readonly #records = new Map<string, Map<string, Answer[]>>();

  constructor(records: readonly ZoneRecord[], options: TableOptions) {
    this.#options = options;
    const { zones, ttl, serverName } = options;
    for (const zone of zones) {
      this.#add(this.#soa(zone));
      this.#add({ name: zone, type: 'NS', ttl, data: serverName });
    }
    for (const record of records) this.#add(answerOf(record, ttl));
  }

  /**
   * Looks up a name, ignoring case. Returns undefined if this server is not authoritative for it.
   */
  find(anyName: string, type: string): Found | undefined {
    const name = anyName.toLowerCase();
    const records = this.#records.get(name);
    const zone = zoneOf(name, this.#options.zones);
    // Without a configured reverse zone, each member address is its own zone.
    if (zone === undefined && records === undefined) return undefined;

    // Answer ANY queries with a single type (RFC 8482 §4.1), because attackers use large answers
    // for amplification.
    const [anyType] = records?.keys() ?? [];
    return {
      nameExists: records !== undefined,
      answers: records?.get(type === 'ANY' && anyType !== undefined ? anyType : type) ?? [],
      soa: this.#soa(zone ?? name),
    };
  }

  /** Returns the addresses of an SRV record's target, which save clients a second query. */
  addressesFor(record: Answer): readonly Answer[] {
    const types = record.type === 'SRV' ? this.#records.get(record.data.target) : undefined;
    return [...(types?.get('A') ?? []), ...(types?.get('AAAA') ?? [])];
  }

  #add(record: Answer): void {
    const types = this.#typesAt(record.name);
    const records = types.get(record.type);
    if (records === undefined) types.set(record.type, [record]);
    else records.push(record);
  }

  /**
   * Returns the records at a name by type, creating the entry if needed. Also creates the empty
   * non-terminals above the name. Without them, a resolver that queries `node.ZONE` first would get
   * NXDOMAIN and stop there (RFC 8020).
   */
  #typesAt(name: string): Map<string, Answer[]> {
    const known = this.#records.get(name);
    if (known !== undefined) return known;
    const types = new Map<string, Answer[]>();
    this.#records.set(name, types);
    const parent = name.slice(name.indexOf('.') + 1);
    if (zoneOf(parent, this.#options.zones) !== undefined) this.#typesAt(parent);
    return types;
  }

  #soa(zone: string): SoaAnswer {
    const { ttl, serial, serverName } = this.#options;
    const data = {
      mname: serverName,
      rname: `hostmaster.${this.#options.zones[0]}`,
      serial,
      refresh: 3_600,
      retry: 600,
      expire: 86_400,
      minimum: ttl,
    };
    return { name: zone, type: 'SOA', ttl, data };
  }
}
