import { isMemberEventType, type MemberEventType } from '../wire/commands.js';
import { bool, bytes, count, fields, list, map, number, optional, text } from '../wire/fields.js';

/** A member as listed by an agent (protocol/rpc §8.4). `Cluster` uses the same shape. */
export interface MemberRecord {
  readonly name: string;
  /** An IP address, such as `10.0.0.5`. Empty when unknown. */
  readonly address: string;
  readonly port: number;
  readonly tags: Readonly<Record<string, string>>;
  /** `alive`, `leaving`, `left`, `failed` or `none`. */
  readonly status: string;
  /** The member's versions of the gossip protocol and of Serf's own protocol ("delegate"). */
  readonly versions: {
    readonly protocolMin: number;
    readonly protocolMax: number;
    readonly protocolCurrent: number;
    readonly delegateMin: number;
    readonly delegateMax: number;
    readonly delegateCurrent: number;
  };
  /** Set if a tserf agent knows that the member runs Serf or only the library, and so has no plugins. */
  readonly hasNoAgent?: true;
}

export function readMembers(reply: unknown): readonly MemberRecord[] {
  return list(fields(reply)['Members'], readMember);
}

function readMember(record: unknown): MemberRecord {
  const member = fields(record);
  const version = (name: string) => count(member[name], 0xff);
  return {
    name: text(member['Name']),
    address: addressText(bytes(member['Addr'])),
    port: count(member['Port'], 0xffff),
    tags: map(member['Tags'], text),
    status: text(member['Status']),
    versions: {
      protocolMin: version('ProtocolMin'),
      protocolMax: version('ProtocolMax'),
      protocolCurrent: version('ProtocolCur'),
      delegateMin: version('DelegateMin'),
      delegateMax: version('DelegateMax'),
      delegateCurrent: version('DelegateCur'),
    },
    ...(bool(member['NoAgent']) && { hasNoAgent: true }),
  };
}

/** An IPv4 address may be encoded in 16 bytes. Invalid lengths are shown in hex, as in Serf. */
function addressText(address: Uint8Array = new Uint8Array()): string {
  if (address.length === 4) return address.join('.');
  const hex = Buffer.from(address).toString('hex');
  if (/^0{20}ffff.{8}$/.test(hex)) return address.subarray(12).join('.');
  if (address.length !== 16) return hex && `?${hex}`;
  return new URL(`tcp://[${hex.replace(/.{4}(?!$)/g, '$&:')}]`).hostname.slice(1, -1);
}

/** Bytes, text, or a value that is sent as JSON. */
export type Payload = Uint8Array | string | number | boolean | object;

/** The payload of a received event, query or response. */
export interface Received {
  /** Serf distinguishes no payload (`undefined`) from an empty one. */
  readonly payload: Uint8Array | undefined;
  /** The payload decoded as UTF-8. Empty if there is no payload. */
  readonly text: string;
  /**
   * Parses the payload as JSON.
   *
   * @throws {SyntaxError} If it is not valid JSON.
   */
  json(): unknown;
}

function readPayload(value: unknown): Received {
  const payload = bytes(value);
  return {
    payload,
    get text() {
      return text(payload);
    },
    json: () => JSON.parse(text(payload)),
  };
}

/** A cluster event, in the same shape as in `Cluster` (protocol/rpc §9.1). */
export type EventRecord = MemberEventRecord | UserEventRecord | QueryEventRecord;

/**
 * A change to one or more members. Each `status` is the member's status at the time of the event.
 */
export interface MemberEventRecord {
  readonly type: MemberEventType;
  readonly members: readonly MemberRecord[];
}

/** A user event received from the cluster. */
export interface UserEventRecord extends Received {
  readonly type: 'user';
  /** The event's Lamport time. */
  readonly ltime: number;
  readonly name: string;
  readonly coalesce: boolean;
}

/** A query received from the cluster. */
export interface QueryEventRecord extends Received {
  readonly type: 'query';
  /** Identifies the query on this connection. */
  readonly id: number;
  readonly ltime: number;
  readonly name: string;
  /** Responds to the query. Each node can respond once, before the query's deadline. */
  respond(payload?: Payload): Promise<void>;
}

/** Returns `undefined` for an event of an unknown type. */
export function readEvent(
  record: unknown,
  respond: (id: number, payload?: Payload) => Promise<void>,
): EventRecord | undefined {
  const event = fields(record);
  const type = text(event['Event']);
  if (isMemberEventType(type)) return { type, members: readMembers(event) };
  if (type !== 'user' && type !== 'query') return undefined;
  const sent = {
    name: text(event['Name']),
    ltime: number(event['LTime']),
    ...readPayload(event['Payload']),
  };
  if (type === 'user') return { type, ...sent, coalesce: bool(event['Coalesce']) };
  const id = count(event['ID']);
  return { type, ...sent, id, respond: (payload) => respond(id, payload) };
}

/** A node's ack or response to a query. */
export type QueryUpdate =
  | { readonly type: 'ack'; readonly from: string }
  | ({ readonly type: 'response'; readonly from: string } & Received);

/**
 * Returns `null` at the end of the query, and `undefined` for a record to skip: one of an unknown
 * type, or one without a sender.
 */
export function readQueryUpdate(record: unknown): QueryUpdate | undefined | null {
  const update = fields(record);
  const type = text(update['Type']);
  if (type === 'done') return null;
  const from = text(update['From']);
  // At the end of a query, Serf sometimes sends hundreds of records without a sender (protocol/rpc
  // §9.2).
  if (from === '') return undefined;
  if (type === 'ack') return { type, from };
  return type === 'response' ? { type, from, ...readPayload(update['Payload']) } : undefined;
}

/** An agent's statistics, as strings by section and key (protocol/rpc §8.14). */
export type Stats = Readonly<Record<string, Readonly<Record<string, string>>>>;

/**
 * A network coordinate (protocol/coordinates §1). All values are in seconds, except `error`, which
 * has no unit.
 */
export interface CoordinateRecord {
  readonly vec: readonly number[];
  readonly error: number;
  readonly adjustment: number;
  readonly height: number;
}

export function readCoordinate(reply: unknown): CoordinateRecord | undefined {
  const { Coord, Ok } = fields(reply);
  const { Vec, Error: error, Adjustment, Height } = fields(Coord);
  const coordinate = {
    vec: list(Vec, number),
    error: number(error),
    adjustment: number(Adjustment),
    height: number(Height),
  };
  return bool(Ok) ? coordinate : undefined;
}

/** The result of a cluster-wide keyring operation (protocol/rpc §8.13). */
export interface KeyReport {
  /** Messages by node name. Most nodes don't report one. */
  readonly messages: Readonly<Record<string, string>>;
  /** The number of nodes that have each key (base64). Only set by `listKeys`. */
  readonly keys: Readonly<Record<string, number>> | undefined;
  readonly numNodes: number;
  readonly numErrors: number;
  readonly numResponses: number;
  /**
   * The number of nodes that use each key as their primary key. Only set by `listKeys` on a tserf
   * agent.
   */
  readonly primaryKeys: Readonly<Record<string, number>> | undefined;
}

export function readKeyReport(reply: unknown): KeyReport {
  const report = fields(reply);
  const counts = (value: unknown) => map(value, (each) => count(each));
  return {
    messages: map(report['Messages'], text),
    keys: optional(report['Keys'], counts),
    numNodes: count(report['NumNodes']),
    numErrors: count(report['NumErr']),
    numResponses: count(report['NumResp']),
    primaryKeys: optional(report['PrimaryKeys'], counts),
  };
}

/**
 * The status of one of an agent's event handlers (a script or a plugin). Times are milliseconds
 * since the epoch.
 */
export interface HandlerRecord {
  readonly name: string;
  /** `script` or `plugin`. */
  readonly kind: string;
  /**
   * `idle`, `running` or `hung`; `inactive` if the handler's `where` does not select the node; or
   * `no quorum` if too few members match it. Plugins can also be `starting`, `setup failed`,
   * `problem` or `thread exited`.
   */
  readonly state: string;
  /** Why `where` does not select the node, such as `role=web does not match db`. */
  readonly mismatch?: string | undefined;
  /** Why the setup failed, why there is no quorum, or the problem that the plugin reports. */
  readonly problem: string | undefined;
  /**
   * For a scheduled handler, the time of its next run and the member that would currently run it.
   */
  readonly nextRun?: { readonly at: number; readonly member: string } | undefined;
  /** The number of events in progress. */
  readonly running: number;
  /** When the oldest event in progress started. */
  readonly runningSince: number | undefined;
  readonly waiting: number;
  readonly succeeded: number;
  readonly failed: number;
  readonly timedOut: number;
  readonly retried: number;
  readonly dropped: number;
  /** `succeeded`, `failed` or `timed out`. */
  readonly lastResult: string | undefined;
  readonly lastResultAt: number | undefined;
  readonly lastError: string | undefined;
  readonly lastErrorAt: number | undefined;
  /** The plugin's own counters. */
  readonly counters: Readonly<Record<string, number>>;
  /** The plugin's first 100 gauges. The agent's metrics include all of them. */
  readonly gauges: readonly GaugeRecord[];
  /**
   * The plugin's own name, which is used to address its requests and queries. Undefined for a
   * script.
   */
  readonly plugin: string | undefined;
  /** The running version of the plugin's package. Undefined for a file or a script. */
  readonly version?: string | undefined;
  /** The installed version, or `none`, if it differs. The agent needs a restart to use it. */
  readonly pendingVersion?: string | undefined;
  /** The `traits` of the plugin's protocol, such as `rollout`. */
  readonly traits: readonly string[];
}

/** A current value that a plugin reports with `context.gauge`. */
export interface GaugeRecord {
  readonly name: string;
  readonly value: number;
  readonly labels: Readonly<Record<string, string>>;
}

/** Decodes the reply to a `handlers` request, or an agent's JSON response to `handlersQuery`. */
export function readHandlers(value: unknown): readonly HandlerRecord[] {
  return list(value, (record) => {
    const handler = fields(record);
    const total = (name: string) => number(handler[name]);
    return {
      name: text(handler['name']),
      kind: text(handler['kind']),
      state: text(handler['state']),
      mismatch: optional(handler['mismatch'], text),
      problem: optional(handler['problem'], text),
      nextRun: optional(handler['nextRun'], (value) => {
        const run = fields(value);
        return { at: number(run['at']), member: text(run['member']) };
      }),
      running: total('running'),
      runningSince: optional(handler['runningSince'], number),
      waiting: total('waiting'),
      succeeded: total('succeeded'),
      failed: total('failed'),
      timedOut: total('timedOut'),
      retried: total('retried'),
      dropped: total('dropped'),
      lastResult: optional(handler['lastResult'], text),
      lastResultAt: optional(handler['lastResultAt'], number),
      lastError: optional(handler['lastError'], text),
      lastErrorAt: optional(handler['lastErrorAt'], number),
      counters: map(handler['counters'], number),
      gauges: list(handler['gauges'], readGauge),
      plugin: optional(handler['plugin'], text),
      version: optional(handler['version'], text),
      pendingVersion: optional(handler['pendingVersion'], text),
      traits: list(handler['traits'], text),
    };
  });
}

function readGauge(record: unknown): GaugeRecord {
  const { name, value, labels } = fields(record);
  return { name: text(name), value: number(value), labels: map(labels, text) };
}

/** The result of reloading an agent's configuration. */
export interface ReloadReport {
  /** One line for each change that the agent has applied, such as `tags: role=db (was web)`. */
  readonly applied: readonly string[];
  /** The keys of changed settings that take effect only after a restart. */
  readonly needRestart: readonly string[];
  readonly warnings: readonly string[];
  /** Why the agent rejected the files or individual settings. */
  readonly errors: readonly string[];
}

export function readReloadReport(reply: unknown): ReloadReport {
  const { Applied, NeedRestart, Warnings, Errors } = fields(reply);
  return {
    applied: list(Applied, text),
    needRestart: list(NeedRestart, text),
    warnings: list(Warnings, text),
    errors: list(Errors, text),
  };
}
