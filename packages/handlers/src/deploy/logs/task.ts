import { TserfError } from '@tserf/agent/plugin';
import type { SessionIo } from '../../shared/sessions/session.js';
import type { SessionTask } from '../../shared/sessions/sessions.js';
import type { App } from '../app/life-cycle.js';
import { type LogRecord, type LogsTerms, lineLimit, logsSubject, termsSchema } from './protocol.js';

type LogSource = Pick<App, 'logs'>;

/** Sends an app's output to `tserf logs`. */
export function logsTask(name: string, app: LogSource | undefined): SessionTask<LogsTerms> {
  return {
    subject: logsSubject(name),
    termsSchema,
    async run(terms, io) {
      if (app === undefined)
        throw new TserfError('NOT_FOUND', `this node has no app ${name} in its 'apps' option`);
      await sendLines(app, terms, io).catch((error) => {
        // Aborting is the normal way to finish.
        if (!io.signal.aborted) throw error;
      });
    },
  };
}

/**
 * Sends an app's log lines to the session. Past lines are sent with backpressure. Live lines cannot
 * be paused, so while the buffer is full they are dropped and counted.
 */
async function sendLines(app: LogSource, terms: LogsTerms, io: SessionIo): Promise<void> {
  const send = (record: LogRecord) => io.write(Buffer.from(`${JSON.stringify(record)}\n`));
  let count = 0;
  let dropped = 0;
  let caughtUp: Promise<void> | undefined;
  const reportDropped = () => {
    if (dropped === 0 || io.isFull) return;
    void send({ dropped });
    dropped = 0;
  };
  for await (const { atMs, process, text } of app.logs({ ...terms, signal: io.signal })) {
    count += 1;
    if (dropped > 0 || io.isFull) {
      // The app may never print again, so report the drop without waiting for its next line.
      if (dropped === 0) void caughtUp?.then(reportDropped);
      dropped += 1;
      continue;
    }
    caughtUp = send({
      atMs,
      process,
      text: text.length > lineLimit ? `${text.slice(0, lineLimit)}…` : text,
    });
    if (count <= terms.lines) await caughtUp;
  }
  if (dropped > 0) await caughtUp;
}
