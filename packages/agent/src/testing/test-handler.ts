import { mkdtempSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { StandardSchemaV1 } from '@standard-schema/spec';
import {
  CallError,
  type DeclaredQuery,
  type DeclaredRequest,
  type GaugeRecord,
  type InputOf,
  type OneWayQuery,
  type OutputOf,
  type Reply,
  type RequestOptions,
  type TwoWayQuery,
} from '@tserf/client';
import {
  callBody,
  declaredInput,
  decodeReply,
  encodeFailure,
  encodeQuery,
  requestOutput,
  wireName,
} from '@tserf/client/protocol';
import {
  type ClusterEvent,
  type RequestOptions as CoreRequestOptions,
  type DeclaredCall,
  type DeclaredStream,
  type Json,
  type MemberEventType,
  type MemberStatus,
  type Payload,
  QueryEvent,
  type QueryResponse,
  type ResponseOf,
  type SerfMember,
  type Tags,
  type Unparsed,
  UserEvent,
} from '@tserf/core';
import { queryForEvent } from '@tserf/core/internal';
import type { AuditRecord } from '@tserf/signing';
import { NodeServices } from '../health/node-services.js';
import type { NodePools } from '../health/pools/node-pools.js';
import type { PoolReading } from '../health/pools/pool.js';
import type { ServiceStatus, Warning } from '../health/protocol.js';
import { nodeLeases } from '../leases/node-leases.js';
import { leaseProtocol } from '../leases/protocol.js';
import { Timeline, type TimelineEntry } from '../node/timeline.js';
import { builtInTarget } from '../plugins/answer-query.js';
import type { HandlerDefinition } from '../plugins/define-handler.js';
import { checkOptions } from '../plugins/load-plugin.js';
import { type PluginHost, PluginRunner } from '../plugins/plugin-runner.js';
import { defaultEvents, isOfPattern, shapeOf } from '../plugins/plugin-shape.js';
import { forbidExit } from '../plugins/process-guard.js';
import { type HandlerOperators, openHandlerOperators } from './handler-operators.js';
import { checkTestOptions, type TestHandlerOptions } from './test-handler-options.js';
import { testMember } from './test-member.js';
import { type Signing, signedCommandOf } from './test-operator.js';
import { type SentRequest, TestPeers } from './test-peers.js';
import { TestQueries } from './test-queries.js';
import { testStatus } from './test-status.js';
import { TestTags } from './test-tags.js';

/** Options for delivering a declared query to the plugin. */
interface ArrivalOptions extends Signing {
  /** The member that sent it. Default: `asker`. */
  readonly from?: string;
}

type ArrivingRequestOptions = Pick<ArrivalOptions, 'from'> & CoreRequestOptions;

/**
 * Runs one instance of a plugin as an agent would, among simulated members. It uses no network, so
 * it works with fake timers. To test several instances that talk to each other, or commands, use
 * `TestCluster`.
 *
 * @example
 * ```ts
 * test('pages someone when a member fails', async (t) => {
 *   const handler = await TestHandler.start(announce, { members: [testMember({ name: 'web-1' })] });
 *   t.after(() => handler.stop()); // or: await using handler = …
 *   await handler.fail('web-1');
 *   assert.deepEqual(handler.events, [{ name: 'page', payload: 'web-1 failed' }]);
 * });
 * ```
 */
export class TestHandler {
  /** The events that the handler sent. Only targeted events have `to`. */
  readonly events: { readonly name: string; readonly payload: Payload; readonly to?: Tags }[] = [];
  /** Log lines, as `WARN text`. */
  readonly log: string[] = [];
  readonly #definition: HandlerDefinition;
  readonly #on: readonly string[];
  readonly #pools: NodePools;
  readonly #runner: PluginRunner;
  readonly #peers: TestPeers;
  readonly #members = new Map<string, SerfMember>();
  readonly #tags: TestTags;
  readonly #queries: TestQueries;
  readonly #node: string;
  readonly #timeline = new Timeline();
  #operators: HandlerOperators | undefined;
  /** Created on first use. */
  #tempDir: string | undefined;
  #ltime = 0;
  /**
   * Without this guard, a plugin that calls `process.exit` would end the test run and make it look
   * successful.
   */
  readonly #allowExit = forbidExit();

  /**
   * Validates the plugin and its options, and runs its `setup`. Rejects with all problems in the
   * options.
   */
  static async start<Schema extends StandardSchemaV1>(
    definition: HandlerDefinition<Schema>,
    options: TestHandlerOptions<StandardSchemaV1.InferInput<Schema>> = {},
  ): Promise<TestHandler> {
    const checked = await checkTestOptions(definition as HandlerDefinition, options);
    const handler = new TestHandler(definition as HandlerDefinition, options, checked);
    try {
      if (options.operators !== undefined) {
        const self = () => handler.member(handler.#node);
        handler.#operators = await openHandlerOperators(handler.#dir, options.operators, self);
      }
      await handler.#runner.ready();
      return handler;
    } catch (error) {
      await handler.stop();
      throw error;
    }
  }

  private constructor(
    definition: HandlerDefinition,
    given: TestHandlerOptions<unknown>,
    options: unknown,
  ) {
    const { node = 'self', tags = {}, members = [], dir } = given;
    this.#node = node;
    for (const member of [testMember({ name: node, tags, address: '127.0.0.1' }), ...members])
      this.#members.set(member.name, member);
    this.#definition = definition;
    this.#on = given.on ?? defaultEvents(shapeOf(definition));
    const { name } = definition;
    const prefix = `agent: ${name}: `;
    const allMembers = () => [...this.#members.values()];
    this.#peers = new TestPeers({ node, members: allMembers, responders: given.responders });
    const setTag: PluginHost['setTag'] = async (owner, tag, value) =>
      this.#tags.setForPlugin(owner, tag, value);
    const services = new NodeServices({ setTag, flushTags: async () => {}, log: () => {} });
    this.#tags = new TestTags(tags, (announced, operatorTags) => {
      this.#members.set(node, { ...this.member(node), tags: announced });
      services.tagsAnnounced(announced, operatorTags);
      this.#peers.tagsChanged();
    });
    this.#pools = services.pools;
    const leases = nodeLeases(services);
    this.#queries = new TestQueries(node, this.#members, given, (plugin) => {
      if (plugin === leaseProtocol.plugin) return builtInTarget(leaseProtocol, leases);
      if (plugin !== name) return undefined;
      const runner = this.#runner;
      return { protocol: runner.shape.protocol, answer: (call) => runner.answer(call) };
    });
    const inventory = () => [
      ...allMembers().filter(({ status }) => status !== 'left'),
      { name: node, services: services.list(), warnings: this.warnings },
      ...(given.inventory?.() ?? []),
    ];
    this.#runner = new PluginRunner({ file: '', definition, options }, name, {
      self: () => this.member(node),
      members: allMembers,
      hasJoined: async () => given.hasJoined?.() ?? true,
      peers: this.#peers,
      event: async (name, payload, { to }) => {
        // As in an agent, this rejects if `to` is invalid or matches no member.
        if (to !== undefined) await queryForEvent(name, to, allMembers());
        this.events.push({ name, payload, ...(to && { to }) });
      },
      query: (name, payload, options) => this.#queries.send(name, payload, options),
      operators: () => this.#operators?.verifier,
      timeline: (entry) => this.#timeline.add(entry),
      ...testStatus(allMembers, inventory, [name]),
      setTag,
      services,
      leases,
      log: (level, text) => {
        // Lines without the prefix come from the agent.
        if (text.startsWith(prefix)) this.log.push(`${level} ${text.slice(prefix.length)}`);
      },
      dir: () => dir ?? join(this.#dir, 'handler'),
    });
  }

  /** The declared queries that the handler sent. */
  get asked(): TestQueries['declared'] {
    return this.#queries.declared;
  }

  /** The ordinary queries that the handler sent. */
  get queries(): TestQueries['ordinary'] {
    return this.#queries.ordinary;
  }

  /** The requests that the handler sent to members. */
  get requests(): readonly SentRequest[] {
    return this.#peers.sent;
  }

  get counters(): Readonly<Record<string, number>> {
    return this.#runner.resources.counters;
  }

  /** The plugin's own gauges. */
  get gauges(): readonly GaugeRecord[] {
    return this.#runner.resources.gauges.all();
  }

  /** The services that the plugin reports. */
  get services(): readonly ServiceStatus[] {
    return this.#runner.resources.services.list();
  }

  /** Reads the pools that the plugin reports, by name. */
  pools(): Promise<Record<string, PoolReading>> {
    return this.#pools.read();
  }

  /** The warnings that the plugin and its checks have raised. */
  get warnings(): readonly Warning[] {
    return this.#runner.resources.services.warnings();
  }

  /** The timeline entries that the plugin has added, oldest first. */
  get timeline(): readonly TimelineEntry[] {
    return this.#timeline.recent();
  }

  /** The audit records of signed commands, oldest first. */
  get auditLog(): readonly AuditRecord[] {
    return this.#operators?.auditLog() ?? [];
  }

  /** The problem that the handler currently reports. */
  get problem(): string | undefined {
    return this.#runner.problem;
  }

  /** Returns a member by name. Throws if there is none. */
  member(name: string): SerfMember {
    const member = this.#members.get(name);
    if (member === undefined) throw new Error(`the test cluster has no member '${name}'`);
    return member;
  }

  /** Simulates members joining, as a single event. */
  join(...members: readonly SerfMember[]): Promise<void> {
    return this.#change('member-join', 'alive', members);
  }

  leave(...names: readonly string[]): Promise<void> {
    return this.#change('member-leave', 'left', names);
  }

  fail(...names: readonly string[]): Promise<void> {
    return this.#change('member-failed', 'failed', names);
  }

  /**
   * Simulates a tag change. For this node, it replaces the operator's tags and keeps the plugin's.
   */
  update(name: string, tags: Tags): Promise<void> {
    if (name === this.#node) {
      this.#tags.setForOperator(tags);
      return this.#change('member-update', 'alive', [name]);
    }
    return this.#change('member-update', 'alive', [{ ...this.member(name), tags }]);
  }

  /** Simulates a member being removed from the member list. */
  async reap(name: string): Promise<void> {
    const member = this.member(name);
    this.#members.delete(name);
    await this.#peers.membersChanged();
    await this.handle({ type: 'member-reap', members: [member] });
  }

  /**
   * Delivers a user event. Resolves once the handler has handled it, and rejects if the handler
   * fails.
   */
  event(name: string, payload?: Payload): Promise<void> {
    return this.handle(new UserEvent({ name, payload, ltime: ++this.#ltime }));
  }

  /**
   * Delivers a query. Resolves to the response as text, or `undefined` if the handler sends none.
   */
  async query(name: string, payload?: Payload): Promise<string | undefined> {
    let answer: Payload;
    const respond = async (text: Payload) => {
      answer = text ?? '';
    };
    await this.handle(
      new QueryEvent({ name, payload, from: 'asker', ltime: ++this.#ltime, respond }),
    );
    return textOf(answer);
  }

  /**
   * Triggers a scheduled run for the given time, by default now. Resolves once `onSchedule` has
   * finished, and rejects if it fails.
   */
  schedule(at: Date | number = Date.now()): Promise<void> {
    const event = { type: 'schedule', scheduledAt: Number(at) } as const;
    return this.#runner.run(event, new AbortController().signal);
  }

  /**
   * Delivers a member's request to an `onRequest` responder. Resolves to the response.
   *
   * @throws {RequestError} Or a `ResponderError`: the error that the sender would receive.
   */
  request(
    name: string,
    payload?: Payload | Json,
    options?: ArrivingRequestOptions,
  ): Promise<QueryResponse>;
  request<Call extends DeclaredCall>(
    call: Call,
    input?: Unparsed<Call['input']>,
    options?: ArrivingRequestOptions,
  ): Promise<ResponseOf<Call>>;
  request(call: unknown, input?: unknown, given: ArrivingRequestOptions = {}): unknown {
    const { from = 'asker', ...options } = given;
    return this.#peers
      .requestsOf(from)
      .request(this.#peers.node, call as string, input as Json, options);
  }

  /** Like `request`, for a responder that returns an async iterable. */
  requestStream(
    name: string,
    payload?: Payload | Json,
    options?: ArrivingRequestOptions,
  ): AsyncIterableIterator<QueryResponse>;
  requestStream<Call extends DeclaredStream>(
    call: Call,
    input?: Unparsed<Call['input']>,
    options?: ArrivingRequestOptions,
  ): AsyncIterableIterator<ResponseOf<Call>>;
  requestStream(call: unknown, input?: unknown, given: ArrivingRequestOptions = {}): unknown {
    const { from = 'asker', ...options } = given;
    return this.#peers
      .requestsOf(from)
      .requestStream(this.#peers.node, call as string, input as Json, options);
  }

  /**
   * Delivers a declared request. Resolves to its validated output.
   *
   * @throws {CallError} If the input is invalid, or the plugin rejects the request or fails.
   */
  async call<Request extends DeclaredRequest>(
    request: Request,
    input: InputOf<Request>,
    options: Signing & Pick<RequestOptions, 'onBytes'> = {},
  ): Promise<OutputOf<Request>> {
    const { plugin, name } = request;
    if (plugin !== this.#definition.name)
      throw new CallError('NO_PLUGIN', `the plugin '${plugin}' does not run in this test`);
    const signedCommand = await signedCommandOf(request, input, options);
    const body = callBody(request, await declaredInput(request, input), {
      ...options,
      signedCommand,
    });
    const outcome = await this.#runner.answer({
      ...body,
      kind: 'request',
      name,
      handler: options.handler,
      from: this.#node,
      node: this.#node,
    });
    const reply = outcome.status === 'ok' ? outcome.reply : encodeFailure(outcome);
    return requestOutput(request, reply, options);
  }

  /**
   * Delivers a declared query. Resolves to this node's reply, which is an error if the input is
   * invalid, or the plugin rejects the query or fails.
   */
  async ask<Declared extends TwoWayQuery>(
    query: Declared,
    input: InputOf<Declared>,
    options: ArrivalOptions = {},
  ): Promise<Reply<OutputOf<Declared>>> {
    const reply = await decodeReply(query, await this.#deliver(query, input, options));
    return { from: this.#node, ...reply } as Reply<OutputOf<Declared>>;
  }

  /**
   * Delivers a one-way query. Resolves once the plugin has handled it.
   *
   * @throws {CallError} If the input is invalid, or the plugin rejects the query or fails. A real
   *   sender would not see this error.
   */
  async tell<Declared extends OneWayQuery>(
    query: Declared,
    input: InputOf<Declared>,
    options: ArrivalOptions = {},
  ): Promise<void> {
    const reply = await decodeReply(query, await this.#deliver(query, input, options));
    if (reply.status === 'error') throw new CallError(reply.code, reply.message);
  }

  /** Delivers any event. As in an agent, the handler receives it only if it matches `on`. */
  async handle(event: ClusterEvent): Promise<void> {
    if (!this.#on.some((pattern) => isOfPattern(event, pattern))) return;
    await this.#runner.run(event, new AbortController().signal);
  }

  /**
   * Simulates a reload with new options. Rejects if the plugin has no `reconfigure` function, in
   * which case an agent would restart it.
   */
  async reconfigure(given: unknown): Promise<void> {
    const options = await checkOptions(this.#definition, given);
    if (!this.#runner.reconfigure({ file: '', definition: this.#definition, options }))
      throw new Error('the plugin has no reconfigure function');
    await this.#runner.ready();
  }

  /** Simulates the retirement of this node. Resolves to the lines that `onRetire` returns. */
  retire(): Promise<readonly string[]> {
    return this.#runner.retire();
  }

  /** Stops the handler as the agent does, by aborting its signal and calling its `stop`. */
  async stop(): Promise<void> {
    await this.#runner.stop(Number.POSITIVE_INFINITY);
    this.#peers.stop();
    this.#allowExit();
    if (this.#tempDir === undefined) return;
    // Retry, because a state file may still be being saved.
    await rm(this.#tempDir, { recursive: true, force: true, maxRetries: 5 });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  get #dir(): string {
    this.#tempDir ??= mkdtempSync(join(tmpdir(), 'tserf-test-'));
    return this.#tempDir;
  }

  async #deliver<Declared extends DeclaredQuery>(
    query: Declared,
    input: InputOf<Declared>,
    options: ArrivalOptions,
  ): Promise<Uint8Array | undefined> {
    const signedCommand = await signedCommandOf(query, input, options);
    const body = callBody(query, await declaredInput(query, input), { ...options, signedCommand });
    const payload = encodeQuery(body, false);
    return this.#queries.reply(wireName(query), payload, options.from ?? 'asker');
  }

  async #change(
    type: MemberEventType,
    status: MemberStatus,
    members: readonly (SerfMember | string)[],
  ): Promise<void> {
    const changed = members.map((member) => ({
      ...(typeof member === 'string' ? this.member(member) : member),
      status,
    }));
    for (const member of changed) this.#members.set(member.name, member);
    await Promise.all([this.#peers.membersChanged(), this.handle({ type, members: changed })]);
  }
}

function textOf(payload: Payload): string | undefined {
  return payload instanceof Uint8Array ? new TextDecoder().decode(payload) : payload;
}
