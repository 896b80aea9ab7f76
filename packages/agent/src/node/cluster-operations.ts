import type { Asker } from '@tserf/client';
import { declaredQueryPrefix } from '@tserf/client/protocol';
import {
  type Cluster,
  type Coordinate,
  type EventOptions,
  JoinError,
  type KeyReport,
  type Query,
  type QueryOptions,
  type QueryResponder,
  type SerfMember,
} from '@tserf/core';
import { errorText, goQuote, printable } from '@tserf/core/internal';
import { unwrapPayload } from '@tserf/signing';
import type { Log } from '../system/log/log-record.js';
import { limitedLog } from '../system/log/rare-log.js';
import { askerOf, declaredQueryOptions } from './declared-queries.js';
import type { Peers } from './peers.js';
import { isProviderAddress, maskSecrets } from './provider-address.js';

/** What RPC clients and services do with other members: joins, events, queries and keys. Each operation writes the log lines that Serf writes. */
export class ClusterOperations {
  /** Writes a log record. `text` begins with its component: `agent: …`. */
  readonly log: Log;
  /** Sends a declared query to the plugins of members, and yields their replies. */
  readonly ask: Asker['ask'] = askerOf((name, payload, options) =>
    this.query(name, payload, options),
  ).ask;
  readonly #cluster: Cluster;
  /** Clients can cause these lines at will. */
  readonly #failureLog = limitedLog(
    (...line) => this.log(...line),
    60,
    'agent: Too many requests fail; further ones are not logged for a minute',
  );
  #hasJoined = false;

  constructor(cluster: Cluster, log: Log) {
    this.#cluster = cluster;
    this.log = log;
  }

  /** This node as the others see it. */
  get local(): SerfMember {
    return this.#cluster.local;
  }

  /** Requests between members, and the owners of keys. */
  get peers(): Peers {
    return this.#cluster;
  }

  /** Whether a call of `join` has ever reached an agent, which may have been this one. */
  get hasJoined(): boolean {
    return this.#hasJoined;
  }

  members(): readonly SerfMember[] {
    return this.#cluster.members;
  }

  /**
   * Contacts all addresses and resolves to the number of those that answered.
   *
   * @throws {JoinError} when none answered
   */
  async join(
    addresses: readonly string[],
    options: { readonly replay?: boolean } = {},
  ): Promise<number> {
    const { replay = false } = options;
    const shown = printable(maskSecrets(addresses.join(' ')));
    this.log('INFO', `agent: joining: [${shown}] replay: ${replay}`);
    if (addresses.some(isProviderAddress)) throw new JoinError([providerRefusal]);
    const joining = this.#cluster.join(addresses, { replay });
    const count = await this.#logFailure('error joining', joining);
    this.#hasJoined ||= count > 0;
    if (count > 0) this.log('INFO', `agent: joined: ${count} nodes`);
    return count;
  }

  /** Changes a failed member to a member that left. `prune` removes it from the member list at once. */
  async forceLeave(node: string, options: { readonly prune: boolean }): Promise<void> {
    const how = options.prune ? ' (prune)' : '';
    this.log('INFO', `agent: Force leaving node${how}: ${printable(node)}`);
    await this.#logFailure('failed to remove node', this.#cluster.forceLeave(node, options));
  }

  /** Sends a user event to every member, or to those that `to` selects. Resolves when it was sent. */
  async event(
    name: string,
    payload: Uint8Array | undefined,
    coalesce: boolean,
    to?: EventOptions['to'],
  ): Promise<void> {
    const text = `${printable(name)}. Coalesced: ${coalesce}. Payload: ${shown(payload)}`;
    this.log('DEBUG', `agent: Requesting user event send: ${text}`);
    const sending = this.#cluster.event(name, payload, { coalesce, ...(to && { to }) });
    await this.#logFailure('failed to send user event', sending);
  }

  /** Sends a query. Resolves when it was sent; the answers come over the returned query. */
  query(name: string, payload: Uint8Array | undefined, options: QueryOptions): Promise<Query> {
    // Declared queries are frequent and may carry secrets, so they stay out of the log.
    if (name.startsWith(declaredQueryPrefix))
      return this.#cluster.query(name, payload, declaredQueryOptions(options));
    const text = `${printable(name)}. Payload: ${shown(payload)}`;
    this.log('DEBUG', `agent: Requesting query send: ${text}`);
    const sending = this.#cluster.query(name, payload, options).catch((error) => {
      const isTooLarge = errorText(error).includes('query exceeds limit');
      if (!isTooLarge || unwrapPayload(payload) === undefined) throw error;
      // With the signature of an RSA key, no query is small enough for gossip.
      const alive = this.members().flatMap((each) => (each.status === 'alive' ? each.name : []));
      const filterNodes = options.filterNodes?.length ? options.filterNodes : alive;
      return this.#cluster.query(name, payload, { ...options, filterNodes, isDirect: true });
    });
    return this.#logFailure('failed to start user query', sending);
  }

  installKey(key: string): Promise<KeyReport> {
    this.log('INFO', 'agent: Initiating key installation');
    return this.#cluster.installKey(key);
  }

  useKey(key: string): Promise<KeyReport> {
    this.log('INFO', 'agent: Initiating primary key change');
    return this.#cluster.useKey(key);
  }

  removeKey(key: string): Promise<KeyReport> {
    this.log('INFO', 'agent: Initiating key removal');
    return this.#cluster.removeKey(key);
  }

  listKeys(): Promise<KeyReport> {
    this.log('INFO', 'agent: Initiating key listing');
    return this.#cluster.listKeys();
  }

  /** The network coordinate of a member; undefined when it is unknown. */
  coordinate(node: string): Promise<Coordinate | undefined> {
    return this.#cluster.coordinate(node);
  }

  /** Answers queries between agents, which are no events: their names begin with `_serf_tserf_`. */
  onQuery(name: string, responder: QueryResponder): void {
    this.#cluster.onQuery(name, responder);
  }

  async #logFailure<T>(what: string, work: Promise<T>): Promise<T> {
    try {
      return await work;
    } catch (error) {
      this.#failureLog('WARN', `agent: ${what}: ${errorText(error)}`);
      throw error;
    }
  }
}

/** A provider can be any file, and RPC clients must not choose what code an agent runs. */
const providerRefusal =
  'an agent asks providers only for start_join and retry_join (use "tserf join", which asks them itself)';

/**
 * The log shows at most this much of a payload. It is written before the size is checked, each byte may take four
 * characters when it is quoted, and a log record has a size limit.
 */
const shownBytes = 2_048;

/** A payload for the log, quoted as in Go. */
function shown(payload: Uint8Array = new Uint8Array()): string {
  const quoted = goQuote(payload.subarray(0, shownBytes));
  return payload.length > shownBytes ? `${quoted}… (${payload.length} bytes in all)` : quoted;
}
