import { after, type HandlerContext, oneAtATime, type Timer, type z } from '@tserf/agent/plugin';
import { type SignedCommand, ticketRefusal } from '@tserf/signing';
import { Job, type Page } from './job.js';
import { isAllowed, type optionsSchema } from './options.js';
import { digestOf, type Poll, subject, termsSchema } from './protocol.js';

type Context = HandlerContext<z.output<typeof optionsSchema>>;

/** Without a poll for this time, a command is killed and forgotten. */
const leaseMs = 15_000;
const goneReason = 'the command line is gone';

const runningLimit = 32;

/** The commands of this node. */
export class Jobs {
  readonly #context: Context;
  readonly #byTicket = new Map<string, { readonly job: Job; lease?: Timer }>();
  /** The signed commands that are being verified, by ticket. A repeated poll must not count as a replay. */
  readonly #starting = new Map<string, Promise<string | undefined>>();
  /** Concurrent starts could exceed `runningLimit` together. */
  readonly #inTurn = oneAtATime();

  constructor(context: Context) {
    this.#context = context;
  }

  async answer(poll: Poll, stdin: Uint8Array): Promise<Page> {
    const { ticket, signedCommand } = poll;
    if (signedCommand !== undefined && !this.#byTicket.has(ticket) && !this.#starting.has(ticket))
      this.#starting.set(
        ticket,
        this.#inTurn(() => this.#start(ticket, signedCommand, stdin)).finally(() =>
          this.#starting.delete(ticket),
        ),
      );
    const refusal = await this.#starting.get(ticket);
    if (refusal !== undefined) return { end: { result: 'refused', reason: refusal } };
    const known = this.#byTicket.get(ticket);
    known?.lease?.cancel();
    if (known) known.lease = after(leaseMs, () => void this.#forget(ticket, goneReason));
    const reason = 'the node does not know the command (its agent has restarted, or lost contact)';
    return known?.job.answer(poll) ?? { end: { result: 'failed', reason } };
  }

  async stop(): Promise<void> {
    await Promise.all(this.#starting.values());
    const tickets = [...this.#byTicket.keys()];
    await Promise.all(tickets.map((ticket) => this.#forget(ticket, 'the plugin was stopped')));
  }

  /** Resolves to the reason if the command is refused. */
  async #start(ticket: string, text: string, stdin: Uint8Array): Promise<string | undefined> {
    const { operators, options, count } = this.#context;
    if (operators === undefined) return "the agent has no setting 'operators'";
    const {
      refusal,
      command,
      signer = '',
      key,
    } = await operators.accept(text, {
      ...subject,
      isStrict: true,
      check: (signed) => this.#refusal(signed, ticket, stdin),
    });
    if (refusal !== undefined) return refusal;
    const { commandLine, timeoutMs = options.time_limit } = termsSchema.parse(command);
    const how = {
      timeoutMs: Math.min(timeoutMs, options.time_limit),
      dir: '/',
      input: stdin,
      environment: { TSERF_SIGNER: signer, SERF_SELF_NAME: this.#context.self.name },
    };
    const job = new Job(commandLine, how, (end) => {
      count(end.result);
      return operators.record({ ...subject, text, signer, key, ...end });
    });
    this.#byTicket.set(ticket, { job });
    return undefined;
  }

  #refusal(command: SignedCommand, ticket: string, stdin: Uint8Array): string | undefined {
    const { options, self } = this.#context;
    const terms = termsSchema.safeParse(command).data;
    if (terms === undefined) return 'the command cannot be read';
    const refusal = ticketRefusal(command, self.name, ticket);
    if (refusal !== undefined) return refusal;
    if (!isAllowed(terms.commandLine, options.allow))
      return `the command is not in the option 'allow': ${JSON.stringify(options.allow)}`;
    if (terms.stdinSha256 !== digestOf(stdin)) return 'the standard input is not the signed one';
    // An allowed program may take commands from its input, as a database client does.
    if (stdin.length > 0 && !(options.allow_stdin ?? options.allow === undefined))
      return "standard input needs the option 'allow_stdin' (to send none, use -stdin=none)";
    const running = [...this.#byTicket.values()].filter(({ job }) => job.isRunning);
    return running.length < runningLimit
      ? undefined
      : `${runningLimit} commands are running already`;
  }

  async #forget(ticket: string, reason: string): Promise<void> {
    const known = this.#byTicket.get(ticket);
    known?.job.stop(reason);
    await known?.job.done;
    known?.lease?.cancel();
    this.#byTicket.delete(ticket);
  }
}
