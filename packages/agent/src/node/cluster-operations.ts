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
import {
  errorText,
  forAgents,
  goQuote,
  joinHostPort,
  printable,
  programPrefix,
} from '@tserf/core/internal';
import { unwrapPayload } from '@tserf/signing';
import type { Log } from '../system/log/log-record.js';
import { limitedLog } from '../system/log/rare-log.js';
import { askerOf, declaredQueryOptions } from './declared-queries.js';
import type { Peers } from './peers.js';
import { isProviderAddress, maskSecrets } from './provider-address.js';

/**
 * The cluster operations available to RPC clients and services: joins, events, queries and key
 * management. Each one logs the same lines as Serf.
 */
export class ClusterOperations {
  /** Writes a log record. `text` starts with a component prefix, such as `agent: `. */
  readonly log: Log;
  /** Sends a declared query to the plugins of members, and yields their replies. */
  readonly ask: Asker['ask'] = askerOf((name, payload, options) =>
    this.query(name, payload, options),
  ).ask;
  readonly #cluster: Cluster;
  /** Rate-limited, because clients can trigger these lines at will. */
  readonly #failureLog = limitedLog(
    (...line) => this.log(...line),
    60,
    'agent: Too many failed requests; suppressing these messages for a minute',
  );
  #hasJoined = false;

  constructor(cluster: Cluster, log: Log) {
    this.#cluster = cluster;
    this.log = log;
  }

  /** This node as other members see it. */
  get local(): SerfMember {
    return this.#cluster.local;
  }

  /** The API for member-to-member requests and key ownership. */
  get peers(): Peers {
    return this.#cluster;
  }

  /** Whether a call to `join` has ever reached an agent, possibly this one. */
  get hasJoined(): boolean {
    return this.#hasJoined;
  }

  members(): readonly SerfMember[] {
    return this.#cluster.members;
  }

  /**
   * Contacts all addresses and resolves to the number that responded.
   *
   * @throws {JoinError} If none responded.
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

  /** Contacts a failed member ahead of the next periodic attempt. Never rejects. */
  async reconnect(name: string): Promise<void> {
    const member = this.#cluster.member(name);
    if (member?.status !== 'failed') return;
    // Without `replay`, this node would ignore the events that it has missed.
    await this.#cluster
      .join([joinHostPort(member.address, member.port)], { replay: true })
      .catch((error) =>
        this.log('DEBUG', `agent: Cannot reconnect to ${printable(name)}: ${errorText(error)}`),
      );
  }

  /** Marks a failed member as left. `prune` also removes it from the member list immediately. */
  async forceLeave(node: string, options: { readonly prune: boolean }): Promise<void> {
    const how = options.prune ? ' (prune)' : '';
    this.log('INFO', `agent: Force leaving node${how}: ${printable(node)}`);
    await this.#logFailure('failed to remove node', this.#cluster.forceLeave(node, options));
  }

  /**
   * Sends a user event to every member, or to those that match `to`. Resolves once it has been
   * sent.
   */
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

  /** Sends a query. Resolves once it has been sent, to a `Query` that yields the responses. */
  query(name: string, payload: Uint8Array | undefined, options: QueryOptions): Promise<Query> {
    // Declared queries are frequent and may carry secrets, so they stay out of the log.
    if (name.startsWith(declaredQueryPrefix))
      return this.#cluster.query(name, payload, declaredQueryOptions(options));
    const text = `${printable(name)}. Payload: ${shown(payload)}`;
    this.log('DEBUG', `agent: Requesting query send: ${text}`);
    const own = { ...options, ...(name.startsWith(programPrefix) && { [forAgents]: {} }) };
    const sending = this.#cluster.query(name, payload, own).catch((error) => {
      const isTooLarge = errorText(error).includes('query exceeds limit');
      if (!isTooLarge || unwrapPayload(payload) === undefined) throw error;
      // A query with an RSA signature is always too large for gossip, so send it directly.
      const alive = this.members().flatMap((each) => (each.status === 'alive' ? each.name : []));
      const filterNodes = options.filterNodes?.length ? options.filterNodes : alive;
      return this.#cluster.query(name, payload, { ...own, filterNodes, isDirect: true });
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

  /** Resolves to a member's network coordinate, or undefined if it is unknown. */
  coordinate(node: string): Promise<Coordinate | undefined> {
    return this.#cluster.coordinate(node);
  }

  /**
   * Registers a responder for internal queries between agents. Their names start with
   * `_serf_tserf_`, and they are not delivered as events.
   */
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

/**
 * Providers are refused here because a provider can be any file, and RPC clients must not choose
 * which code an agent runs.
 */
const providerRefusal =
  'an agent accepts providers only in start_join and retry_join (use "tserf join", which resolves them locally)';

/**
 * Maximum number of payload bytes to log. The payload is logged before its size is checked, quoting
 * can expand each byte to four characters, and log records have a size limit.
 */
const shownBytes = 2_048;

/** Formats a payload for the log, using Go's quoting. */
function shown(payload: Uint8Array = new Uint8Array()): string {
  const quoted = goQuote(payload.subarray(0, shownBytes));
  return payload.length > shownBytes ? `${quoted}… (${payload.length} bytes total)` : quoted;
}
