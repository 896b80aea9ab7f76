import { type Call, type HandlerContext, TserfError } from '@tserf/agent/plugin';
import { Sessions, type SessionTask } from '../../shared/sessions/sessions.js';
import { type AppConsole, outputSlackBytes } from '../app/console.js';
import type { App } from '../app/life-cycle.js';
import type { AppJobs } from '../jobs/app-jobs.js';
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
  readonly #jobs: AppJobs;
  readonly #sessions: Sessions;
  readonly #byTicket = new Map<string, OpenConsole>();

  constructor(context: Context, isUnsigned: () => boolean, jobs: AppJobs) {
    this.#jobs = jobs;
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
      run: async ({ commandLine, terminal }, io) => {
        if (app === undefined)
          throw new TserfError(
            'NOT_FOUND',
            `this node has no app ${poll.app} in its 'apps' option`,
          );
        const run = (command: AppConsole['command']) =>
          this.#run(app, poll.ticket, new OpenConsole({ command, terminal }, io, poll.size));
        if (Array.isArray(commandLine)) return run(commandLine);
        await this.#jobs.runNow(poll.app, commandLine.job, (line) => run(['/bin/sh', '-ec', line]));
      },
    };
  }

  async #run(app: ConsoleApp, ticket: string, opened: OpenConsole): Promise<void> {
    const { signal } = opened;
    this.#byTicket.set(ticket, opened);
    try {
      const status = await app.runConsole(opened);
      signal.throwIfAborted();
      void opened.write('exit', Uint8Array.of(status));
      if (status !== 0) throw new TserfError('FAILED', `exit status ${status}`);
    } catch (error) {
      throw signal.aborted ? new TserfError('FAILED', String(signal.reason)) : error;
    } finally {
      this.#byTicket.delete(ticket);
    }
  }
}
