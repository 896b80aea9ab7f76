import { type Call, type HandlerContext, TserfError } from '@tserf/agent/plugin';
import { Sessions, type SessionTask } from '../../shared/sessions/sessions.js';
import { outputSlackBytes } from '../app/console.js';
import type { App } from '../app/life-cycle.js';
import { OpenConsole } from './open-console.js';
import {
  type ConsolePoll,
  type ConsoleReply,
  pageBytes,
  type RunTerms,
  runSubject,
  silenceLimitMs,
  termsSchema,
} from './protocol.js';

type Context = Pick<HandlerContext, 'operators' | 'self'>;

type ConsoleApp = Pick<App, 'runConsole'>;

const limits = {
  running: 16,
  silenceMs: silenceLimitMs,
  pageBytes,
  // Backpressure keeps a command well below this, so nothing is discarded until it is stopped.
  unreadBytes: 4 * pageBytes + outputSlackBytes,
};

/** The commands that `tserf run` has started on this node. */
export class Consoles {
  readonly #context: Context;
  readonly #sessions: Sessions;
  readonly #byTicket = new Map<string, OpenConsole>();

  constructor(context: Context, isUnsigned: () => boolean) {
    this.#context = context;
    this.#sessions = new Sessions(context, isUnsigned, limits);
  }

  async answer(poll: ConsolePoll, call: Call, app: ConsoleApp | undefined): Promise<ConsoleReply> {
    const { end } = await this.#sessions.answer(poll, call, this.#task(poll, app));
    return { end, wantsInput: this.#byTicket.get(poll.ticket)?.wantsInput ?? false };
  }

  stop(): Promise<void> {
    return this.#sessions.stop();
  }

  #task(poll: ConsolePoll, app: ConsoleApp | undefined): SessionTask<RunTerms> {
    return {
      subject: runSubject(poll.app),
      termsSchema,
      refusal: ({ node }) =>
        node === this.#context.self.name ? undefined : 'the command is for another node',
      onPoll: async (input) => this.#byTicket.get(poll.ticket)?.receive(poll, input),
      run: async (terms, io) => {
        if (app === undefined)
          throw new TserfError(
            'NOT_FOUND',
            `this node has no app ${poll.app} in its 'apps' option`,
          );
        const opened = new OpenConsole(terms, io, poll.size);
        this.#byTicket.set(poll.ticket, opened);
        try {
          const status = await app.runConsole(opened);
          io.signal.throwIfAborted();
          void opened.write('exit', Uint8Array.of(status));
          if (status !== 0) throw new TserfError('FAILED', `exit status ${status}`);
        } catch (error) {
          throw io.signal.aborted ? new TserfError('FAILED', String(io.signal.reason)) : error;
        } finally {
          this.#byTicket.delete(poll.ticket);
        }
      },
    };
  }
}
