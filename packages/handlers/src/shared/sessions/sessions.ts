import { after, createMutex, readJson, type Timer } from '@tserf/agent/experimental';
import { type Call, type HandlerContext, z } from '@tserf/agent/plugin';
import {
  featureRefusal,
  type SignedCommand,
  type Subject,
  ticketRefusal,
  type Verdict,
} from '@tserf/signing';
import type { Poll, PollReply, SessionEnd } from './protocol.js';
import { defaultLimits, Session, type SessionIo, type SessionLimits } from './session.js';

/** The work that a poll asks this node to do. */
export interface SessionTask<Terms> {
  /** Determines which role the signer needs. */
  readonly subject: Subject;
  /** The extra fields of the signed command. */
  readonly termsSchema: z.ZodType<Terms>;
  /** Returns why this node refuses a validly signed command, if it does. */
  refusal?(terms: Terms): string | undefined;
  /** Runs the task. On failure, rejects with a message for the operator. */
  run(terms: Terms, io: SessionIo, signer: string): Promise<void>;
  /** Receives the bytes attached to a poll of the session's owner. The reply waits for it. */
  onPoll?(bytes: Uint8Array): Promise<void>;
  onEnd?(end: SessionEnd, terms: Terms, signer: string): void;
}

type Context = Pick<HandlerContext, 'operators' | 'self'>;

interface KnownSession {
  readonly session: Session;
  /** A session that a request has started belongs to that connection, and ends with it. */
  readonly disconnected: AbortSignal | undefined;
  readonly abandon: () => void;
  lease?: Timer;
}

/**
 * The sessions of one type on this node. Every session requires a valid signature, even with
 * `signatures: log`, and is recorded in the audit log.
 */
export class Sessions {
  readonly #context: Context;
  readonly #isUnsigned: () => boolean;
  readonly #limits: SessionLimits;
  readonly #byTicket = new Map<string, KnownSession>();
  /**
   * The signed commands being verified, by ticket, so that a duplicate poll is not mistaken for a
   * replay.
   */
  readonly #starting = new Map<string, Promise<string | undefined>>();
  /** Sessions are started one at a time, because concurrent starts could exceed the limit. */
  readonly #serialize = createMutex();

  /**
   * @param isUnsigned Whether a node without operators accepts commands, in which case they are
   *   plain JSON.
   */
  constructor(context: Context, isUnsigned: () => boolean = () => false, limits = defaultLimits) {
    this.#limits = limits;
    this.#context = context;
    this.#isUnsigned = isUnsigned;
  }

  async answer<Terms>(poll: Poll, call: Call, task: SessionTask<Terms>): Promise<PollReply> {
    const { ticket, signedCommand } = poll;
    if (signedCommand !== undefined && !this.#byTicket.has(ticket) && !this.#starting.has(ticket))
      this.#starting.set(
        ticket,
        this.#serialize(() => this.#start(ticket, signedCommand, task, call)).finally(() =>
          this.#starting.delete(ticket),
        ),
      );
    const refusal = await this.#starting.get(ticket);
    if (refusal !== undefined) return { end: { result: 'refused', reason: refusal } };
    const known = this.#byTicket.get(ticket);
    if (known === undefined || known.disconnected !== call.disconnected) {
      const reason = 'the node has no record of the command (its agent restarted, or lost contact)';
      return { end: { result: 'failed', reason } };
    }
    known.lease?.cancel();
    known.lease = after(this.#limits.silenceMs, known.abandon);
    if (call.disconnected?.aborted) known.abandon();
    await task.onPoll?.(call.bytes);
    const { output, errorBytes, end } = known.session.answer(poll);
    if (output !== undefined) call.attach(output);
    return { end, ...(poll.separatesErrors && { errorBytes }) };
  }

  async stop(): Promise<void> {
    await Promise.all(this.#starting.values());
    const tickets = [...this.#byTicket.keys()];
    await Promise.all(tickets.map((ticket) => this.#forget(ticket, 'the plugin was stopped')));
  }

  /** Starts a session. Resolves to the reason if the command is refused. */
  async #start<Terms>(
    ticket: string,
    text: string,
    task: SessionTask<Terms>,
    { disconnected }: Call,
  ) {
    const { refusal, signer = '', key } = await this.#verify(ticket, text, task);
    if (refusal !== undefined) return refusal;
    const terms = termsIn(text, task);
    if (terms === undefined) return unreadable;
    const session = new Session(
      async (io) => task.run(terms, io, signer),
      async (end) => {
        task.onEnd?.(end, terms, signer);
        const { result, reason } = end;
        await this.#context.operators?.record({
          ...task.subject,
          text,
          signer,
          key,
          result,
          ...(reason !== undefined && { reason }),
        });
      },
      this.#limits,
    );
    const abandon = () => void this.#forget(ticket, 'the CLI has disconnected');
    disconnected?.addEventListener('abort', abandon);
    this.#byTicket.set(ticket, { session, disconnected, abandon });
    return undefined;
  }

  async #verify<Terms>(ticket: string, text: string, task: SessionTask<Terms>): Promise<Verdict> {
    const { operators, self } = this.#context;
    const terms = termsIn(text, task);
    const ownRefusal = (known: Terms) => task.refusal?.(known) ?? this.#limitRefusal();
    if (operators === undefined) {
      if (!this.#isUnsigned()) return { refusal: "the agent has no 'operators' setting" };
      if (terms === undefined) return { refusal: whyUnreadable(self.name, text, task) };
      return { refusal: featureRefusal(self.name, text, Object(terms)) ?? ownRefusal(terms) };
    }
    const check = (command: SignedCommand) =>
      terms === undefined
        ? whyUnreadable(self.name, text, task)
        : (ticketRefusal(command, self.name, ticket) ?? ownRefusal(terms));
    return operators.accept(text, {
      ...task.subject,
      isStrict: true,
      understood: Object(terms),
      check,
    });
  }

  #limitRefusal(): string | undefined {
    const running = [...this.#byTicket.values()].filter(({ session }) => session.isRunning);
    return running.length < this.#limits.running
      ? undefined
      : `${this.#limits.running} commands are already running`;
  }

  async #forget(ticket: string, reason: string): Promise<void> {
    const known = this.#byTicket.get(ticket);
    known?.session.stop(reason);
    await known?.session.done;
    known?.lease?.cancel();
    known?.disconnected?.removeEventListener('abort', known.abandon);
    this.#byTicket.delete(ticket);
  }
}

const unreadable = 'the command cannot be read';

/** Parses a command's terms from its first line, which is the JSON that its signature covers. */
function termsIn<Terms>(text: string, { termsSchema }: SessionTask<Terms>): Terms | undefined {
  return readJson(termsSchema, text.split('\n', 1).join(''));
}

/** Names the fields that this version cannot read, if the command requires them. */
function whyUnreadable<Terms>(node: string, text: string, task: SessionTask<Terms>): string {
  const fields = readJson(z.looseObject({}), text.split('\n', 1).join('')) ?? {};
  const invalid = task.termsSchema.safeParse(fields).error?.issues.map(({ path }) => path[0]);
  const readable = Object.entries(fields).filter(([name]) => !invalid?.includes(name));
  return featureRefusal(node, text, Object.fromEntries(readable)) ?? unreadable;
}
