import {
  type AskOptions,
  CallError,
  type CoordinateRecord,
  type DeclaredQuery,
  type DeclaredRequest,
  type EventRecord,
  type HandlerRecord,
  KeyError,
  type KeyReport,
  type MemberRecord,
  type QueryUpdate,
  type Received,
  type ReloadReport,
  type RequestOptions,
  RpcError,
} from '@tserf/client';
import { decodeReply, encodeFailure, encodeSuccess, requestOutput } from '@tserf/client/protocol';
import type { Connect, RecordSource, RpcClient, RpcTarget } from '../connection/rpc-client.js';

/** A record stream that a test feeds. */
class FakeSource<T> implements RecordSource<T> {
  readonly #queue: T[] = [];
  #end: { error?: Error } | undefined;
  #wake = () => {};
  isStopped = false;

  push(...records: readonly T[]): void {
    this.#queue.push(...records);
    this.#wake();
  }

  lose(error: RpcError = new RpcError('CLOSED', 'client closed')): void {
    this.#finish(error);
  }

  /** Ends the stream after the pushed records. */
  end(): void {
    this.#finish();
  }

  stop(): Promise<void> {
    this.isStopped = true;
    this.#finish();
    return Promise.resolve();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<T> {
    for (;;) {
      const record = this.#queue.shift();
      if (record !== undefined) yield record;
      else if (this.#end?.error !== undefined) throw this.#end.error;
      else if (this.#end !== undefined) return;
      else await new Promise<void>((resolve) => (this.#wake = resolve));
    }
  }

  #finish(error?: Error): void {
    this.#end ??= error === undefined ? {} : { error };
    this.#wake();
  }
}

/** The handle returned by {@link fakeAgent}. */
export interface FakeAgent {
  readonly connect: Connect;
  /** The addresses that the command connected to. Its requests are recorded in `calls`. */
  readonly targets: readonly RpcTarget[];
  readonly calls: readonly unknown[][];
  readonly isClosed: () => boolean;
  readonly events: FakeSource<EventRecord>;
  readonly log: FakeSource<string>;
  readonly updates: FakeSource<QueryUpdate>;
}

/** The canned responses of a {@link fakeAgent}. */
export interface FakeAgentOptions {
  readonly members?: readonly MemberRecord[];
  readonly stats?: Record<string, Record<string, string>>;
  readonly handlers?: readonly HandlerRecord[];
  readonly joined?: number;
  readonly coordinates?: Readonly<Record<string, CoordinateRecord>>;
  readonly keyReport?: Partial<KeyReport>;
  readonly reloadReport?: Partial<ReloadReport>;
  /**
   * Returns the output of a declared request, or throws. The output is validated as it would be by
   * a real client.
   */
  readonly call?: (request: DeclaredRequest, input: never, options: RequestOptions) => unknown;
  /**
   * Returns each member's output for a declared query, or a `CallError` for an error reply. Outputs
   * are validated as they would be by a real client.
   */
  readonly ask?: (
    query: DeclaredQuery,
    input: never,
    options: AskOptions,
  ) => Readonly<Record<string, unknown>>;
  /** Whether the agent runs Serf, and so cannot send declared queries. */
  readonly isSerf?: boolean;
  /** Requests to refuse, mapped to their error messages. */
  readonly refuse?: Readonly<Record<string, string>>;
  readonly connectError?: Error;
}

/**
 * Creates a fake agent that returns the given responses and records all requests. Pass its
 * `connect` to {@link invokeCommand}.
 */
export function fakeAgent(options: FakeAgentOptions = {}): FakeAgent {
  const targets: RpcTarget[] = [];
  const calls: unknown[][] = [];
  const events = new FakeSource<EventRecord>();
  const log = new FakeSource<string>();
  const updates = new FakeSource<QueryUpdate>();
  let closed = false;
  const answer = <T>(request: string, args: readonly unknown[], value: T): Promise<T> => {
    calls.push([request, ...args]);
    const refusal = options.refuse?.[request];
    if (refusal === undefined) return Promise.resolve(value);
    return Promise.reject(new RpcError('REFUSED', refusal));
  };
  const keyReport: KeyReport = {
    messages: {},
    keys: undefined,
    numNodes: 0,
    numErrors: 0,
    numResponses: 0,
    primaryKeys: undefined,
    ...options.keyReport,
  };
  const answerKeys = async (request: string, args: readonly unknown[]) => {
    try {
      return await answer(request, args, keyReport);
    } catch (error) {
      throw new KeyError((error as Error).message, keyReport);
    }
  };
  const client: RpcClient = {
    temporaryToken: async () => ({ token: 'temporary', permissions: ['all'] }),
    members: () => answer('members', [], options.members ?? []),
    membersFiltered: (filter) => answer('membersFiltered', [filter], options.members ?? []),
    join: (addresses, how) => answer('join', [addresses, how], options.joined ?? 1),
    leave: () => answer('leave', [], undefined),
    forceLeave: (node, how) => answer('forceLeave', [node, how], undefined),
    event: (...args) => answer('event', args, undefined),
    updateTags: (changes) => answer('updateTags', [changes], undefined),
    installKey: (key) => answerKeys('installKey', [key]),
    useKey: (key) => answerKeys('useKey', [key]),
    removeKey: (key) => answerKeys('removeKey', [key]),
    listKeys: () => answerKeys('listKeys', []),
    coordinate: (node) => answer('coordinate', [node], options.coordinates?.[node]),
    query: (...asked) => answer('query', asked, updates),
    stats: () => answer('stats', [], options.stats ?? {}),
    handlers: () => answer('handlers', [], options.handlers ?? []),
    reload: () =>
      answer('reload', [], {
        applied: [],
        needRestart: [],
        warnings: [],
        errors: [],
        ...options.reloadReport,
      }),
    async call(request, input, how = {}) {
      await answer('call', [request.plugin, request.name, input], undefined);
      const output = await options.call?.(request, input as never, how);
      return requestOutput(request, encodeSuccess(output), how);
    },
    async *ask(query, input, how = {}) {
      await answer('ask', [query.plugin, query.name, input, how.nodes], undefined);
      if (options.isSerf) throw new RpcError('UNSUPPORTED', 'the agent runs Serf');
      for (const [from, output] of Object.entries(
        options.ask?.(query, input as never, how) ?? {},
      )) {
        if (how.nodes?.includes(from) === false) continue;
        const payload = output instanceof CallError ? encodeFailure(output) : encodeSuccess(output);
        yield { from, ...(await decodeReply(query, payload)) } as never;
      }
    },
    tell: (query, input, how) =>
      answer('tell', [query.plugin, query.name, input, how?.nodes], undefined),
    monitor: (level) => answer('monitor', [level], log),
    events: () => answer('events', [], events),
    close: () => {
      closed = true;
      events.lose();
      log.lose();
      updates.end();
      return Promise.resolve();
    },
  };
  return {
    connect: (target) => {
      targets.push(target);
      if (options.connectError !== undefined) return Promise.reject(options.connectError);
      return Promise.resolve(client);
    },
    targets,
    calls,
    isClosed: () => closed,
    events,
    log,
    updates,
  };
}

/** Creates a payload as the client delivers it, readable as bytes, text or JSON. */
export function fakePayload(sent: Uint8Array | string | undefined): Received {
  const bytes = typeof sent === 'string' ? new TextEncoder().encode(sent) : sent;
  const text = new TextDecoder().decode(bytes);
  return { payload: bytes, text, json: () => JSON.parse(text) };
}

/** Creates a member record, with defaults for any omitted fields. */
export function fakeMember(
  values: Partial<MemberRecord> & { readonly name: string },
): MemberRecord {
  return {
    address: '127.0.0.1',
    port: 28946,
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
    ...values,
  };
}
