import { connect, type Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import type { HandlerRecord } from '@tserf/client';
import {
  type ClusterEvent,
  type Coordinate,
  type KeyReport,
  type LogLevel,
  type Query,
  QueryEvent,
  type QueryOptions,
  QueryResponse,
  type QueryUpdate,
  type SerfMember,
  type Tags,
} from '@tserf/core';
import { Access } from '../../src/auth/access.js';
import { defaultConfig } from '../../src/main/config/agent-config.js';
import type { Agent } from '../../src/main/services.js';
import { RpcListener } from '../../src/rpc/rpc-listener.js';
import { RpcServer, type RpcServerOptions } from '../../src/rpc/rpc-server.js';
import { logRecord } from '../../src/system/log/log-record.js';
import { LogRing } from '../../src/system/log/log-ring.js';

/** Creates an alive member on 127.0.0.1. */
export function member(name: string, changes: Partial<SerfMember> = {}): SerfMember {
  return {
    name,
    address: '127.0.0.1',
    port: 17_946,
    tags: {},
    status: 'alive',
    versions: {
      protocolMin: 1,
      protocolMax: 5,
      protocolCurrent: 2,
      delegateMin: 2,
      delegateMax: 5,
      delegateCurrent: 5,
    },
    ...changes,
  };
}

export const alpha = member('alpha', { tags: { role: 'web' } });
export const beta = member('beta', { port: 17_947, tags: { role: 'db' } });

/** Creates a query from `beta` that expires in a minute. */
export function query(
  fields: Partial<ConstructorParameters<typeof QueryEvent>[0]> = {},
): QueryEvent {
  return new QueryEvent({ query: 1, ltime: 1, name: 'load', from: 'beta', ...fields });
}

export function keyReport(changes: Partial<KeyReport> = {}): KeyReport {
  return {
    numNodes: 1,
    numResponses: 1,
    numErrors: 0,
    messages: new Map(),
    keys: new Map(),
    primaryKeys: new Map(),
    ...changes,
  };
}

/** A query whose responses are supplied by the test. */
export class FakeQuery implements Pick<Query, 'close' | typeof Symbol.asyncIterator> {
  readonly #updates = new PassThrough({ objectMode: true, highWaterMark: 1_000 });
  readonly #onClose: () => void;

  constructor(onClose = () => {}) {
    this.#onClose = onClose;
  }

  ack(from: string): void {
    this.#add({ type: 'ack', from });
  }

  response(from: string, payload: Uint8Array | undefined): void {
    this.#add(new QueryResponse({ from, payload }));
  }

  done(): void {
    this.#updates.end();
  }

  close(): void {
    if (!this.#updates.writableEnded) this.#onClose();
    this.done();
  }

  [Symbol.asyncIterator](): AsyncIterator<QueryUpdate> {
    return this.#updates[Symbol.asyncIterator]();
  }

  #add(update: QueryUpdate): void {
    if (!this.#updates.writableEnded) this.#updates.write(update);
  }
}

/** An agent without a network. Tests set its state and inspect the calls that it received. */
export class FakeHost {
  readonly config = { ...defaultConfig };
  readonly access = new Access(this.config);
  readonly logs = new LogRing();
  readonly lines: string[] = [];
  readonly asked: unknown[][] = [];
  list: readonly SerfMember[] = [alpha, beta];
  sections: Record<string, Record<string, string>> = { agent: { name: 'alpha' } };
  report = keyReport();
  coordinates: Record<string, Coordinate> = {};
  lastQuery: FakeQuery | undefined;
  readonly #listeners = new Set<(event: ClusterEvent) => void>();

  /** Implements everything that RPC uses. */
  get agent(): Agent {
    return this as unknown as Agent;
  }

  members = () => this.list;
  stats = async () => this.sections;
  handlerList: readonly HandlerRecord[] = [];
  handlers = () => this.handlerList;

  async join(addresses: readonly string[], options: { readonly replay: boolean }): Promise<number> {
    this.asked.push(['join', addresses, options]);
    return addresses.length;
  }

  async leave(): Promise<void> {
    this.asked.push(['leave']);
  }

  async shutdown(): Promise<void> {
    this.asked.push(['shutdown']);
  }

  async forceLeave(node: string, options: { readonly prune: boolean }): Promise<void> {
    this.asked.push(['forceLeave', node, options]);
  }

  async event(name: string, payload: Uint8Array | undefined, coalesce: boolean): Promise<void> {
    this.asked.push(['event', name, payload, coalesce]);
  }

  async query(
    name: string,
    payload: Uint8Array | undefined,
    options: QueryOptions,
  ): Promise<Query> {
    this.asked.push(['query', name, payload, options]);
    this.lastQuery = new FakeQuery(() => this.asked.push(['end of query', name]));
    return this.lastQuery as unknown as Query;
  }

  async respond(query: number, payload: Uint8Array | string | undefined): Promise<void> {
    this.asked.push(['respond', query, payload]);
  }

  async request(handler: string, payload: Uint8Array | undefined): Promise<Uint8Array | undefined> {
    this.asked.push(['request', handler, payload?.length]);
    return payload;
  }

  async updateTags(changes: { readonly set: Tags; readonly delete: readonly string[] }) {
    this.asked.push(['updateTags', changes]);
  }

  async installKey(key: string): Promise<KeyReport> {
    this.asked.push(['installKey', key]);
    return this.report;
  }

  async useKey(key: string): Promise<KeyReport> {
    this.asked.push(['useKey', key]);
    return this.report;
  }

  async removeKey(key: string): Promise<KeyReport> {
    this.asked.push(['removeKey', key]);
    return this.report;
  }

  async listKeys(): Promise<KeyReport> {
    this.asked.push(['listKeys']);
    return this.report;
  }

  coordinate = async (node: string): Promise<Coordinate | undefined> => this.coordinates[node];

  subscribe(listener: (event: ClusterEvent) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  get subscribers(): number {
    return this.#listeners.size;
  }

  emit(event: ClusterEvent): void {
    const emitted =
      event.type === 'query'
        ? new QueryEvent({ ...event, respond: (answer) => this.respond(event.query, answer) })
        : event;
    for (const listener of this.#listeners) listener(emitted);
  }

  log = (level: LogLevel, text: string): void => {
    this.lines.push(`[${level}] ${text}`);
    this.logs.add(logRecord(level, text, new Date(2026, 10, 23, 12, 50, 7)));
  };
}

/** Starts a server on a free port of 127.0.0.1. */
export async function startServer(
  options: RpcServerOptions & { readonly maxConnections?: number; readonly authKey?: string } = {},
  host = new FakeHost(),
) {
  const listener = new RpcListener('127.0.0.1:0', options.maxConnections);
  host.config.rpcAuth = options.authKey ?? '';
  const server = new RpcServer(listener, host.agent, options);
  await server.ready;
  const { port } = listener.address;
  return {
    server,
    host,
    lines: host.lines,
    port,
    address: `127.0.0.1:${port}`,
    connect: () => RawClient.connect(port),
    [Symbol.asyncDispose]: () => server.stop(),
  };
}

/** A client that sends and compares bytes. */
export class RawClient {
  readonly socket: Socket;
  #chunks: Buffer[] = [];
  #isClosed = false;
  #wake = () => {};

  constructor(socket: Socket) {
    this.socket = socket;
    socket.on('data', (chunk: Buffer) => {
      this.#chunks.push(chunk);
      this.#wake();
    });
    socket.on('error', () => {});
    socket.on('close', () => {
      this.#isClosed = true;
      this.#wake();
    });
  }

  static async connect(port: number): Promise<RawClient> {
    const socket = connect({ port, host: '127.0.0.1', noDelay: true });
    await new Promise((resolve) => socket.once('connect', resolve));
    return new RawClient(socket);
  }

  /** Sends a handshake with sequence number 0, as in the recorded sessions. */
  async shakeHands(): Promise<this> {
    this.send(handshake);
    await this.expect(ok(0));
    return this;
  }

  send(...hex: string[]): void {
    this.socket.write(Buffer.from(hex.join(''), 'hex'));
  }

  /** Returns the next `length` bytes in hex, or fewer when the server disconnects. */
  async read(length: number): Promise<string> {
    const receivedBytes = () => this.#chunks.reduce((sum, chunk) => sum + chunk.length, 0);
    while (receivedBytes() < length && !this.#isClosed) {
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
    const received = Buffer.concat(this.#chunks);
    this.#chunks = [received.subarray(length)];
    return received.subarray(0, length).toString('hex');
  }

  /** Throws unless these are the next bytes. */
  async expect(...hex: string[]): Promise<void> {
    const wanted = hex.join('');
    const got = await this.read(wanted.length / 2);
    if (got !== wanted) throw new Error(`expected ${wanted}\n     got ${got}`);
  }

  /** Returns everything received until the server disconnects, in hex. */
  untilClosed(): Promise<string> {
    return this.read(Number.POSITIVE_INFINITY);
  }
}

const hexOf = (text: string) => Buffer.from(text).toString('hex');

/** Encodes a string of up to 255 bytes as MessagePack, in hex. */
export function text(value: string): string {
  const bytes = hexOf(value);
  const length = bytes.length / 2;
  return (length < 32 ? (0xa0 + length).toString(16) : `d9${byte(length)}`) + bytes;
}

function byte(value: number): string {
  return value.toString(16).padStart(2, '0');
}

/** Encodes a request header with a sequence number below 128. */
export function request(command: string, seq: number): string {
  return `82${text('Command')}${text(command)}${text('Seq')}${byte(seq)}`;
}

/** Encodes a response header with a sequence number below 128. */
export function answer(seq: number, error: string): string {
  return `82${text('Error')}${text(error)}${text('Seq')}${byte(seq)}`;
}

export const ok = (seq: number) => answer(seq, '');
export const handshake = `${request('handshake', 0)}81a756657273696f6e01`;
export const emptyMembers = '81a74d656d6265727390';
