import { SerfContext } from '../../src/serf/context.js';
import type { IncomingEvent, IncomingQuery, SerfEvent } from '../../src/serf/event.js';
import type { QueryRequest, SerfInput } from '../../src/serf/input.js';
import { type SerfOptions, serfDefaults } from '../../src/serf/options.js';
import type { SerfOutput } from '../../src/serf/output.js';
import { SerfNode } from '../../src/serf/serf-node.js';
import type { RestoredState } from '../../src/serf/snapshot/restored-state.js';
import { profiles } from '../../src/swim/options.js';
import type { Random } from '../../src/swim/random.js';
import { addressBytes, type Endpoint, formatEndpoint } from '../../src/wire/endpoint.js';
import { decodeMessage } from '../../src/wire/message-codec.js';
import type { PushPullState } from '../../src/wire/messages.js';
import { decodeSerfMessage, encodeSerfMessage } from '../../src/wire/serf-codec.js';
import type { SerfMessage, SerfState } from '../../src/wire/serf-messages.js';
import { decodeSerfState } from '../../src/wire/serf-state-codec.js';
import { runSync } from '../../src/wire/steps.js';
import { serfVersions } from '../../src/wire/versions.js';
import { done } from '../steps.js';
import { aliveOf } from '../swim/engine-under-test.js';

export const elsewhere: Endpoint = { host: '10.9.9.9', port: 7_946 };

export function serfOptions(
  name: string,
  port: number,
  changes: Partial<SerfOptions>,
): SerfOptions {
  return {
    ...serfDefaults,
    swim: {
      ...profiles.local,
      name,
      address: Uint8Array.of(10, 0, 0, 1),
      port,
      versions: serfVersions(changes.protocol ?? 5),
      packetBudgetBytes: 1_400,
      packetOverheadBytes: 0,
      disableStreamProbes: false,
      broadcastQueueLimit: 1_000,
      memberLimit: 1_000,
      allowedNetworks: [],
    },
    ...changes,
  };
}

/** A seeded random source. */
function seededRandom(seed: number): Random {
  let state = seed >>> 0;
  return () => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return state / 2 ** 32;
  };
}

/**
 * Creates a context for testing one component of a node, and collects that component's outputs.
 * Invalid messages are only counted.
 */
export function contextUnderTest(changes: Partial<SerfOptions> = {}) {
  const outputs: SerfOutput[] = [];
  const observe = (output: SerfOutput) => {
    if (output.type !== 'report' || output.code !== 'badMessage') outputs.push(output);
  };
  const noBytes = new Uint8Array();
  const hooks = {
    nodeMeta: () => noBytes,
    broadcasts: () => [],
    oversizedBroadcasts: () => [],
    localState: () => done(noBytes),
    ackPayload: () => undefined,
  };
  const listeners = { notice: () => undefined, observe };
  const context = new SerfContext(serfOptions('beta', 7_946, changes), () => 0.5, hooks, listeners);
  return { context, outputs };
}

const plainQuery: QueryRequest = {
  name: '',
  payload: undefined,
  filterNodes: [],
  filterTags: {},
  requestAck: true,
  relayFactor: 0,
  timeoutMs: 0,
  isDirect: false,
  endEarly: false,
};

const text = (bytes: Uint8Array | undefined) => new TextDecoder().decode(bytes);

/** Wraps a node and records all its outputs. */
export class NodeUnderTest {
  readonly node: SerfNode;
  endpoint: Endpoint;
  readonly #network: Network;
  readonly outputs: SerfOutput[] = [];
  /** Member events of this node, as "type name". */
  readonly events: string[] = [];
  /** The user events that this node delivered. */
  readonly userEvents: IncomingEvent[] = [];
  /** The queries that this node received. */
  readonly queries: IncomingQuery[] = [];
  /** This node's response to every query. If `undefined`, it does not respond. */
  answer: Uint8Array | undefined;
  #lastRequest = 1_000;
  isUp = true;

  constructor(
    network: Network,
    options: SerfOptions,
    random: Random,
    restored?: RestoredState,
    keys?: readonly Uint8Array[],
    persistsKeys?: boolean,
  ) {
    this.#network = network;
    this.node = new SerfNode(options, random, restored, keys, persistsKeys);
    this.endpoint = { host: '10.0.0.1', port: options.swim.port };
  }

  /** Feeds an input, executes the outputs, and returns them. */
  feed(input: SerfInput): SerfOutput[] {
    const outputs = this.node.handle(input, this.#network.nowMs);
    for (const output of outputs) this.#perform(output);
    return outputs;
  }

  /** Sends a query with request ID 1 and default options. */
  ask(name: string, changes: Partial<QueryRequest> = {}): SerfOutput[] {
    const query = { ...plainQuery, name, ...changes };
    return this.feed({ type: 'query', request: 1, query });
  }

  /** Returns the members that acked the query with request ID 1, sorted. */
  acks(): string[] {
    return this.outputs.flatMap((each) => (each.type === 'queryAck' ? [each.from] : [])).sort();
  }

  /** Returns the responses to the query with request ID 1, with their senders, sorted. */
  responses(): string[] {
    return this.outputs
      .flatMap((each) =>
        each.type === 'queryResponse' ? [`${each.from}: ${text(each.payload)}`] : [],
      )
      .sort();
  }

  /** Returns how the query with request ID 1 finished, or `undefined` while it is running. */
  ended(): Extract<SerfOutput, { type: 'queryDone' }> | undefined {
    return this.outputs.find((each) => each.type === 'queryDone');
  }

  /** Feeds a Serf message from an unknown node. */
  receive(message: SerfMessage): SerfOutput[] {
    return this.receiveBytes(encodeSerfMessage(message));
  }

  receiveBytes(body: Uint8Array): SerfOutput[] {
    const message = { type: 'user', body } as const;
    return this.feed({ type: 'message', message, from: elsewhere, via: 'packet' });
  }

  /** Returns the messages that this node would send to a new member right now. */
  sends(): Uint8Array[] {
    const before = this.outputs.length;
    const message = aliveOf('newcomer', 99);
    this.feed({ type: 'message', message, from: elsewhere, via: 'packet' });
    this.#network.runFor(30);
    return this.outputs
      .slice(before)
      .flatMap((output) => (output.type === 'packet' ? output.parts : []))
      .filter((part) => part[0] === 8)
      .map((part) => part.slice(1));
  }

  /** Returns the state that this node would currently send in a push/pull. */
  state(): SerfState {
    const outputs = this.feed({ type: 'pushPullReady', exchange: -1, join: false });
    const sent = outputs.find((output) => output.type === 'pushPullSend');
    if (sent === undefined) throw new Error('the node sends no state');
    return runSync(decodeSerfState(runSync(sent.state.userState)));
  }

  /** Merges a push/pull state that has the given Serf fields and an empty member list. */
  mergeState(state: Partial<SerfState>, join = false): SerfOutput[] {
    const userState = encodeSerfMessage({
      type: 'state',
      ltime: 1,
      statusLTimes: new Map(),
      leftMembers: [],
      eventLTime: 1,
      events: [],
      queryLTime: 1,
      ...state,
    });
    return this.feed({
      type: 'pushPullRequest',
      exchange: -1,
      state: { join, nodes: [], userState },
      from: elsewhere,
    });
  }

  /** Returns each member and its status as this node sees it, sorted by name. */
  statuses(): string[] {
    return this.node
      .members()
      .map((member) => `${member.name} ${member.status}`)
      .sort();
  }

  /**
   * Returns the result of a request: `undefined` while it is running, and then 'ok' or its error.
   */
  result(request: number): string | undefined {
    const done = this.outputs.find(
      (output) => output.type === 'done' && output.request === request,
    );
    return done?.type === 'done' ? (done.error ?? 'ok') : undefined;
  }

  #recordEvent(event: SerfEvent): void {
    if (event.type === 'user') this.userEvents.push(event);
    else if (event.type === 'query') this.#answer(event);
    else {
      for (const member of event.members) this.events.push(`${event.type} ${member.name}`);
    }
  }

  #answer(event: IncomingQuery): void {
    this.queries.push(event);
    if (this.answer === undefined) return;
    this.#lastRequest += 1;
    const payload = this.answer;
    this.feed({ type: 'respond', request: this.#lastRequest, query: event.query, payload });
  }

  #perform(output: SerfOutput): void {
    this.outputs.push(output);
    if (output.type === 'event') this.#recordEvent(output.event);
    this.#network.perform(this, output);
  }
}

const latencyMs = 1;

/** Runs nodes in virtual time on a lossless network. A stopped node neither sends nor receives. */
export class Network {
  nowMs = 0;
  /** The encryption keys of nodes that are started from now on. Packets are not encrypted here. */
  keys: readonly Uint8Array[] = [];
  /** Whether nodes wait for `keyringSaved`, which the test feeds. */
  persistsKeys = false;
  readonly #random = seededRandom(42);
  readonly #byEndpoint = new Map<string, NodeUnderTest>();
  #due: { readonly atMs: number; readonly order: number; readonly run: () => void }[] = [];
  #order = 0;
  #exchange = 0;
  /** All Serf messages that were sent in packets. */
  readonly carried: { readonly from: Endpoint; readonly message: SerfMessage }[] = [];

  /** Adds and starts a node. To restart a node at its old address, pass its name and `port`. */
  start(
    name: string,
    changes: Partial<SerfOptions> = {},
    port = 7_000 + this.#byEndpoint.size,
    restored?: RestoredState,
  ) {
    const options = serfOptions(name, port, changes);
    const { keys, persistsKeys } = this;
    const node = new NodeUnderTest(this, options, this.#random, restored, keys, persistsKeys);
    this.#byEndpoint.set(formatEndpoint(node.endpoint), node);
    node.feed({ type: 'start' });
    return node;
  }

  /** Takes a node's address away, and gives it another one, of which it is told. */
  move(node: NodeUnderTest, host: string): void {
    this.#byEndpoint.delete(formatEndpoint(node.endpoint));
    node.endpoint = { ...node.endpoint, host };
    this.#byEndpoint.set(formatEndpoint(node.endpoint), node);
    node.feed({ type: 'move', address: addressBytes(host, 'mapped') });
  }

  /** Starts several nodes and joins them into a cluster. */
  cluster(...names: string[]): NodeUnderTest[] {
    const nodes = names.map((name) => this.start(name));
    const [first, ...others] = nodes;
    if (first !== undefined) for (const other of others) this.join(other, first);
    this.runFor(5_000);
    return nodes;
  }

  /** Joins the way an application does, with a push/pull followed by the announcement. */
  join(node: NodeUnderTest, seed: NodeUnderTest, ignoreOld = false): void {
    this.#exchangeStates(node, seed, true, ignoreOld);
    node.feed({ type: 'joinCompleted', contacted: 1 });
  }

  runFor(ms: number): void {
    const untilMs = this.nowMs + ms;
    for (;;) {
      const next = this.#due[0];
      if (next === undefined || next.atMs > untilMs) break;
      this.#due.shift();
      this.nowMs = Math.max(this.nowMs, next.atMs);
      next.run();
    }
    this.nowMs = untilMs;
  }

  perform(node: NodeUnderTest, output: SerfOutput): void {
    if (!node.isUp) return;
    switch (output.type) {
      case 'schedule':
        this.#at(output.atMs, () => {
          if (node.isUp) node.feed({ type: 'timer', timer: output.timer });
        });
        break;
      case 'packet':
        this.#deliver(node, output.to, output.parts);
        break;
      case 'streamUser': {
        const message = { type: 'user', body: output.message } as const;
        this.#at(this.nowMs + latencyMs, () =>
          this.#find(output.to)?.feed({
            type: 'message',
            message,
            from: node.endpoint,
            via: 'stream',
          }),
        );
        break;
      }
      case 'pushPull': {
        const other = this.#find(output.to);
        if (other !== undefined)
          this.#at(this.nowMs, () => this.#exchangeStates(node, other, output.join));
        break;
      }
      case 'streamProbe': {
        const { sequence, node: wanted } = output.ping;
        const contact = this.#find(output.to)?.node.local.name === wanted;
        this.#at(this.nowMs + latencyMs, () =>
          node.feed({ type: 'streamProbeResult', sequence, contact }),
        );
        break;
      }
      default:
    }
  }

  #deliver(from: NodeUnderTest, to: Endpoint, parts: readonly Uint8Array[]): void {
    for (const part of parts) {
      const message = decodeMessage(part);
      if (message.type === 'user') {
        this.carried.push({ from: from.endpoint, message: decodeSerfMessage(message.body) });
      }
      this.#at(this.nowMs + latencyMs, () =>
        this.#find(to)?.feed({ type: 'message', message, from: from.endpoint, via: 'packet' }),
      );
    }
  }

  #exchangeStates(
    dialer: NodeUnderTest,
    answerer: NodeUnderTest,
    join: boolean,
    ignoreOld = false,
  ): void {
    if (!dialer.isUp || !answerer.isUp) return;
    this.#exchange += 1;
    const exchange = this.#exchange;
    const sent = (outputs: SerfOutput[]): PushPullState => {
      const output = outputs.find((each) => each.type === 'pushPullSend');
      if (output === undefined) throw new Error('a push/pull without a state');
      return { ...output.state, userState: runSync(output.state.userState) };
    };
    const request = sent(dialer.feed({ type: 'pushPullReady', exchange, join }));
    const from = dialer.endpoint;
    const state = sent(answerer.feed({ type: 'pushPullRequest', exchange, state: request, from }));
    dialer.feed({ type: 'pushPullAnswer', exchange, join, state, ignoreOld });
  }

  #find(endpoint: Endpoint): NodeUnderTest | undefined {
    const node = this.#byEndpoint.get(formatEndpoint(endpoint));
    return node?.isUp ? node : undefined;
  }

  #at(atMs: number, run: () => void): void {
    this.#order += 1;
    const entry = { atMs, order: this.#order, run };
    const index = this.#due.findIndex((other) => other.atMs > atMs);
    if (index === -1) this.#due.push(entry);
    else this.#due.splice(index, 0, entry);
  }
}
