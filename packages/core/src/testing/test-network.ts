import { randomBytes } from 'node:crypto';
import { badArgument, refuseUnknown, textOf, textsOf } from '../cluster/arguments.js';
import { Cluster, type ClusterOptions } from '../cluster/cluster.js';
import { type TestHookOption, testHook } from '../cluster/test-hook.js';
import { joinHostPort } from '../common/host-port.js';
import { pause } from '../common/timer.js';
import type { EngineNotice } from '../engine/protocol.js';
import type { InterceptedNode, World } from '../engine/world.js';
import { endpointOfMember, isAt } from '../serf/member.js';
import type { Endpoint } from '../wire/endpoint.js';
import { type Disagreement, disagreementsOf, disagreementText } from './agreement.js';
import { Links } from './links.js';
import { LostResponses, type ResponseFilter } from './lost-responses.js';

/** The options of `Cluster.start`, with a name. */
export interface TestMemberOptions extends ClusterOptions {
  readonly node: string;
}

/** One process of a member. */
interface Member {
  readonly engine: InterceptedNode;
  /** Stops the rest of its service. It is undefined once it has been called. */
  stop: (() => unknown) | undefined;
  /** Set once its ports are open. */
  cluster: Cluster | undefined;
  state: 'offline' | 'online' | 'stopped';
  isJoining: boolean;
}

/** How long a crash or a partition goes unnoticed, so that a test meets that phase too. */
const noticeMs = 100;

/** Members agree once they have for several rounds of gossip, which could still change that. */
const agreement = { pollMs: 10, stableMs: 60, limitMs: 15_000 };

/**
 * Gossip and leaving are fast. Probes keep their pace, so that neither a busy machine nor a delay of a
 * few hundred milliseconds fails a member. So does the default timeout of a query.
 */
const timings = {
  swim: { gossipIntervalMs: 20 },
  serf: { leavePropagateDelayMs: 100, queryTimeoutMult: 160 },
};

/**
 * The members of one cluster in this process, and the network between them. They use real sockets on
 * 127.0.0.1, and need real time, so don't use fake timers.
 *
 * Each fault begins at once. Its promise resolves when the members have noticed, as with `agreement`.
 */
export class TestNetwork implements AsyncDisposable {
  readonly #defaults: ClusterOptions;
  readonly #members = new Map<string, Member>();
  /** Also those that have been replaced by a restart. */
  readonly #processes: Member[] = [];
  readonly #links = new Links();
  readonly #responses = new LostResponses();
  readonly #stopped = new AbortController();
  #faultMs = Number.NEGATIVE_INFINITY;
  #stopping: Promise<void> | undefined;

  /** @param defaults Options for all members, such as `tags` or a `logger`. */
  constructor(defaults: ClusterOptions = {}) {
    // The key keeps out other tests, and other users of the machine.
    const encryptionKey = randomBytes(32).toString('base64');
    this.#defaults = { ...(defaults.keyringFile ? {} : { encryptionKey }), ...defaults };
  }

  /**
   * Starts a member, or one that has stopped again. Resolves once it has joined the others, which is
   * the time to add its responders.
   */
  async start(options: TestMemberOptions): Promise<Cluster> {
    return Cluster.start(this.options(options));
  }

  /**
   * Returns the options for a member that your own code starts with `Cluster.start`. They can be
   * spread into others.
   *
   * @param stop Stops the rest of your service. `crash` and `stop` call it after they have stopped
   *   the node.
   */
  options(options: TestMemberOptions, stop: () => unknown = () => {}): TestMemberOptions {
    const node = textOf(Object(options).node, 'node');
    this.#assertFree(node);
    const all = { ...this.#defaults, ...options };
    const hook: TestHookOption<Cluster> = {
      [testHook]: {
        intercept: (world, engine) => this.#add(world, engine, stop),
        started: (cluster) => this.#started(cluster),
      },
    };
    const others = this.#online().filter(({ name }) => this.#links.isOpen(node, name));
    return {
      bind: '127.0.0.1:0',
      join: others.filter(({ local }) => local.status === 'alive').map(addressOf),
      ...all,
      swim: { ...timings.swim, ...all.swim },
      serf: { ...timings.serf, ...all.serf },
      ...hook,
    };
  }

  /**
   * Ends a member as if its process were killed: it sends nothing more, and doesn't leave. Code of
   * yours that it was running goes on, unless its signal or `stop` ends that.
   */
  crash(name: string): Promise<void> {
    const member = this.#members.get(name);
    if (member === undefined || member.state === 'stopped')
      throw badArgument(`the test network has no running member '${name}'`);
    const stopped = this.#stop(member);
    return Promise.all([stopped, this.#faultNoticed()]).then(() => undefined);
  }

  /**
   * Lets members reach only those of their own group. The members that aren't named form one more
   * group. It replaces an earlier partition.
   */
  partition(...groups: readonly (readonly string[])[]): Promise<void> {
    const names = groups.flatMap((group) => textsOf(group, 'a group'));
    for (const name of names) this.#assertKnown(name);
    if (names.length === 0 || new Set(names).size < names.length)
      throw badArgument('a partition needs at least one name, and each only once');
    this.#links.split(groups);
    return this.#faultNoticed();
  }

  /** Ends the partition, and removes all delays. */
  heal(): Promise<void> {
    this.#links.split([]);
    this.#links.removeDelays();
    return this.agreement();
  }

  /** Delays all traffic between two members by this time in each direction. */
  delay(one: string, other: string, delayMs: number): void {
    for (const name of [one, other]) this.#assertKnown(name);
    if (one === other) throw badArgument('a link needs two different members');
    if (!(Number.isFinite(delayMs) && delayMs >= 0))
      throw badArgument(`delayMs must be 0 or more, got ${String(delayMs)}`);
    this.#links.delay(one, other, delayMs);
  }

  /**
   * Loses the next response that matches, or the next item of a stream. Its responder has run, and its
   * caller gets `UNREACHABLE` with `mayHaveRun`. Resolves when that has happened.
   */
  loseNextResponse(filter: ResponseFilter = {}): Promise<void> {
    refuseUnknown(filter, { request: true, from: true, to: true }, 'filter');
    for (const name of [filter.from, filter.to]) if (name !== undefined) this.#assertKnown(name);
    return this.#responses.loseNext(filter);
  }

  /**
   * Resolves once each member lists the running members that it can reach as alive, with their
   * current tags, and no others. Members that are offline or still joining are left out.
   *
   * @throws {Error} After 15 seconds, with what they disagree on.
   */
  async agreement(): Promise<void> {
    const { signal } = this.#stopped;
    const startMs = performance.now();
    let agreedMs = startMs;
    for (; !signal.aborted; await pause(agreement.pollMs, signal)) {
      const nowMs = performance.now();
      const found = this.#disagreements();
      if (found.length === 0 && nowMs - agreedMs >= agreement.stableMs) return;
      if (found.length > 0) agreedMs = nowMs;
      if (nowMs - startMs > agreement.limitMs)
        throw new Error(`the members don't agree: ${found.map(disagreementText).join('; ')}`);
      for (const disagreement of found) this.#correct(disagreement, nowMs);
    }
  }

  /** Stops all members without leaving, and closes all sockets and timers. Idempotent. */
  stop(): Promise<void> {
    this.#stopping ??= this.#stopAll();
    return this.#stopping;
  }

  /** Calls `stop`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.stop();
  }

  async #stopAll(): Promise<void> {
    this.#stopped.abort();
    const stops = this.#processes.map((member) => this.#stop(member));
    this.#links.stop();
    await Promise.all(stops);
  }

  async #stop(member: Member): Promise<void> {
    const { engine, cluster, stop } = member;
    member.state = 'stopped';
    member.stop = undefined;
    this.#links.disconnect(engine.name);
    await cluster?.shutdown();
    await stop?.();
  }

  #add(world: World, engine: InterceptedNode, stop: () => unknown): World {
    const { name } = engine;
    this.#assertFree(name);
    const member: Member = { engine, stop, cluster: undefined, state: 'offline', isJoining: false };
    this.#members.set(name, member);
    this.#processes.push(member);
    const notify = (notice: EngineNotice): void => {
      if (notice.type === 'joinState' && member.state === 'offline') member.state = 'online';
      if (notice.type !== 'batch') world.notify(notice);
      else
        world.notify({
          ...notice,
          content: this.#responses.pass(notice.content, notice.from, name),
        });
    };
    const isUp = () => member.state !== 'stopped';
    return { ...world, ...this.#links.of(name, world, (at) => this.#nameAt(at), isUp), notify };
  }

  #started(cluster: Cluster): void {
    const member = this.#members.get(cluster.name) as Member;
    member.cluster = cluster;
    if (member.state === 'stopped')
      throw new Error(`'${cluster.name}' was stopped while it started`);
    const ended = () => {
      member.state = 'stopped';
    };
    cluster.closed.then(ended, ended);
  }

  #faultNoticed(): Promise<void> {
    this.#faultMs = performance.now();
    return this.agreement();
  }

  #disagreements(): Disagreement[] {
    const stopped = [...this.#members].flatMap(([name, { state }]) =>
      state === 'stopped' ? name : [],
    );
    return disagreementsOf(this.#online(), stopped, (one, other) => this.#links.isOpen(one, other));
  }

  /** Does at once what probes, or the attempts to reach a lost member, would do within seconds. */
  #correct({ type, viewer, subject }: Disagreement, nowMs: number): void {
    const member = this.#members.get(viewer) as Member;
    if (type === 'gone') {
      if (nowMs - this.#faultMs >= noticeMs) declareFailed(member.engine, subject);
    } else if (!member.isJoining) {
      const address = addressOf(this.#members.get(subject)?.cluster as Cluster);
      member.isJoining = true;
      // The next round tries again, and the last one reports what has remained.
      const ended = () =>
        pause(agreement.stableMs, this.#stopped.signal).then(() => {
          member.isJoining = false;
        });
      member.cluster?.join([address], { replay: true }).then(ended, ended);
    }
  }

  #online(): Cluster[] {
    const members = [...this.#members.values()];
    return members.flatMap(({ state, cluster }) =>
      state === 'online' && cluster ? [cluster] : [],
    );
  }

  #nameAt(endpoint: Endpoint): string | undefined {
    const isThere = ({ state, cluster }: Member) =>
      state !== 'stopped' && cluster !== undefined && isAt(cluster.local, endpoint);
    return this.#members.values().find(isThere)?.engine.name;
  }

  #assertKnown(name: string): void {
    if (!this.#members.has(name)) throw badArgument(`the test network has no member '${name}'`);
  }

  #assertFree(name: string): void {
    if (this.#stopped.signal.aborted) throw badArgument('the test network has been stopped');
    if ((this.#members.get(name)?.state ?? 'stopped') !== 'stopped')
      throw badArgument(`the test network already has a running member '${name}'`);
  }
}

function declareFailed({ name: from, node, feed }: InterceptedNode, subject: string): void {
  const listed = node.memberLists.swim.get(subject);
  if (listed === undefined) return;
  const message = { type: 'dead', node: subject, incarnation: listed.incarnation, from } as const;
  feed({ type: 'message', message, from: endpointOfMember(node.local), via: 'packet' });
}

function addressOf({ local }: Cluster): string {
  return joinHostPort(local.address, local.port);
}
