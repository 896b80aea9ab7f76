import { type HandlerContext, reasonOf } from '@tserf/agent/plugin';
import type { RolloutProtocol } from '../protocol/kind.js';
import type { Answer, DigestMessage, HistoryEntry, Message } from '../protocol/messages.js';

/** How long a member has to reply. Members that run Serf never do. */
export const replyLimitMs = 3_000;

/** Sends messages to the same plugin on live members. This node answers itself without the network. */
export class Peers {
  readonly #context: HandlerContext;
  readonly #queries: RolloutProtocol['queries'];
  readonly #answerSelf: (message: Message) => Promise<Answer>;

  constructor(
    context: HandlerContext,
    { queries }: RolloutProtocol,
    answerSelf: (message: Message) => Promise<Answer>,
  ) {
    this.#context = context;
    this.#queries = queries;
    this.#answerSelf = answerSelf;
  }

  /** Asks one member, or all. Resolves to the answers that came in time, by member. An unreadable answer is empty. */
  async ask(message: Message, name?: string): Promise<ReadonlyMap<string, Answer>> {
    const { self, log } = this.#context;
    const answers = new Map<string, Answer>();
    const names = this.#liveNames().filter((each) => name === undefined || each === name);
    if (names.includes(self.name)) answers.set(self.name, await this.#answerSelf(message));
    const options = { nodes: names.filter((each) => each !== self.name), timeoutMs: replyLimitMs };
    for await (const reply of this.#context.ask(this.#queries.message, message, options)) {
      if (reply.status === 'ok') answers.set(reply.from, reply.output);
      else if (reply.code === 'INVALID_REPLY') {
        log.warn(`cannot read the answer of ${reply.from}: it runs another version of tserf`);
        answers.set(reply.from, {});
      }
    }
    return answers;
  }

  /** Never rejects unless the plugin stops: a rollout must finish even if a message cannot be sent. */
  async askOne(name: string, message: Message): Promise<Answer | undefined> {
    try {
      return (await this.ask(message, name)).get(name);
    } catch (error) {
      this.#context.signal.throwIfAborted();
      this.#context.log.warn(`cannot ask ${name}: ${reasonOf(error)}`);
      return undefined;
    }
  }

  announce(digest: DigestMessage): void {
    this.#context
      .tell(this.#queries.digest, digest)
      .catch((error) => this.#context.log.debug(`cannot announce the digest: ${reasonOf(error)}`));
  }

  /** The history entries of all other members. An entry appears once for each member that has it. */
  async *history(sinceMs: number): AsyncGenerator<HistoryEntry> {
    const nodes = this.#liveNames().filter((name) => name !== this.#context.self.name);
    const options = { nodes, timeoutMs: replyLimitMs };
    for await (const reply of this.#context.ask(this.#queries.history, { sinceMs }, options))
      if (reply.status === 'ok') yield* reply.output;
  }

  #liveNames(): string[] {
    return this.#context.members().flatMap(({ name, status }) => (status === 'alive' ? name : []));
  }
}
