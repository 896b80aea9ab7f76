import { leaseProtocol, reasonOf } from '@tserf/agent/experimental';
import type { HandlerContext, Protocol, Reply } from '@tserf/agent/plugin';
import pLimit from 'p-limit';
import type { Answer, Member, RolloutHost } from '../host/host.js';
import type { RolloutProtocol } from '../protocol/kind.js';
import { clipReason } from '../protocol/limits.js';

/** How long to wait for a reply. Members that run Serf instead of tserf never reply. */
const replyLimitMs = 3_000;

/**
 * Maximum number of concurrent queries. If a thousand replies arrived at once, some of them would
 * be lost.
 */
const parallelLimit = 100;

/** The least time between two attempts to reach a failed member. */
const reconnectMs = 2_000;

type Query = Protocol['queries'][string];

/** Sends the engine's messages to individual members. */
export class Network {
  readonly #context: HandlerContext;
  readonly #queries: RolloutProtocol['queries'];
  /**
   * Separate limits prevent head-of-line blocking: replies to polls are delayed on purpose, and
   * lease renewals must not wait behind anything else.
   */
  readonly #limits = {
    poll: pLimit(parallelLimit),
    plugin: pLimit(parallelLimit),
    agent: pLimit(parallelLimit),
  };
  #reconnectAtMs = 0;
  #members: { list: readonly Member[]; byName: Map<string, Member> } | undefined;

  constructor(context: HandlerContext, { queries }: RolloutProtocol) {
    this.#context = context;
    this.#queries = queries;
  }

  readonly ask: RolloutHost['ask'] = (member, name, input) => {
    const send = () => this.#send(member, this.#queries[name], input);
    // Messages to this node bypass the limit, so that a client following a rollout does not have to
    // wait behind the messages to thousands of targets.
    if (member === this.#context.self.name) return send();
    if (name === 'poll') this.#reconnectIfFailed(member);
    return this.#limits[name === 'poll' ? 'poll' : 'plugin'](send);
  };

  readonly askAgent: RolloutHost['askAgent'] = (member, name, input) =>
    this.#limits.agent(() => this.#send(member, leaseProtocol.queries[name], input));

  /** A node that was briefly cut off during its step must be found again before its lease expires. */
  #reconnectIfFailed(member: string): void {
    if (this.member(member)?.status !== 'failed' || performance.now() < this.#reconnectAtMs) return;
    this.#reconnectAtMs = performance.now() + reconnectMs;
    this.#context.reconnect?.(member);
  }

  async #send(member: string, query: Query, input: object): Promise<Answer<never>> {
    const { ask, log, signal } = this.#context;
    signal.throwIfAborted();
    if (this.member(member)?.status !== 'alive') return { failure: 'silent' };
    const options = { nodes: [member], timeoutMs: replyLimitMs, signal };
    try {
      for await (const reply of ask(query as never, input as never, options))
        return this.#answerOf(query, reply as Reply<never>);
    } catch (error) {
      // Treat a send error as a timeout, because the rollout must be able to finish even if a
      // message cannot be sent.
      if (!signal.aborted) log.warn(`cannot query ${member}: ${reasonOf(error)}`);
    }
    signal.throwIfAborted();
    return { failure: 'silent' };
  }

  #answerOf({ name }: Query, reply: Reply<never>): Answer<never> {
    if (reply.status === 'ok') return { reply: reply.output };
    if (reply.code === 'NO_PLUGIN') return { failure: 'no-plugin' };
    this.#context.log.debug(`${reply.from} failed to handle '${name}': ${reply.message}`);
    if (!['INCOMPATIBLE', 'INVALID_INPUT', 'INVALID_REPLY'].includes(reply.code))
      return { failure: 'silent' };
    return { failure: 'incompatible', mismatch: clipReason(reply.message) };
  }

  /**
   * Looks up a member by its name. The map is cached because a rollout looks up each node many
   * times. The agent returns the same array until a member changes.
   */
  member(name: string): Member | undefined {
    const list = this.#context.members();
    if (this.#members?.list !== list)
      this.#members = { list, byName: new Map(list.map((each) => [each.name, each])) };
    return this.#members.byName.get(name);
  }
}
