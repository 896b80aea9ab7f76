import type { EventRecord } from '@tserf/client';
import { defineAgentCommand, printLine, showText, text } from '@tserf/command';
import type { RecordSource } from '@tserf/command/experimental';
import {
  type FormatContext,
  failureText,
  formatJsonLine,
  printFailure,
} from '@tserf/command/experimental';
import { formatEvent } from '../format/event-text.js';
import { eventJson } from '../format/record-json.js';

export const command = defineAgentCommand({
  usage: 'monitor [options]',
  description:
    "Prints the most recent lines of the agent's log, then streams the log and cluster events until Ctrl-C.",
  flags: {
    'log-level': text('LEVEL', 'Lowest level to show: trace, debug, info, warn or err.', 'INFO', [
      'trace',
      'debug',
      'info',
      'warn',
      'err',
    ]),
  },
  examples: [
    ['tserf monitor -log-level=debug', 'Include debug messages.'],
    [
      'tserf monitor -format=json | jq -c \'select(.event == "user")\'',
      'Read the events in a script.',
    ],
  ],
  failure: 'Error starting stream',
  async run(context, client) {
    const events = await client.events();
    let log: RecordSource<string>;
    try {
      log = await client.monitor(context.flags['log-level']);
    } catch (error) {
      return printFailure(context, 'Error starting monitor', failureText(error));
    }
    return watch(events, log, context);
  },
});

/** Prints the log and events until Ctrl-C (exit code 0) or until the agent exits (1). */
async function watch(
  events: RecordSource<EventRecord>,
  log: RecordSource<string>,
  { flags, io }: FormatContext,
): Promise<number> {
  const isJson = flags.format === 'json';
  let isStopped = false;
  const ignoreSignal = io.onSignal('SIGINT', () => {
    isStopped = true;
    // Let a second Ctrl-C kill the process, in case the agent hangs.
    ignoreSignal();
    void Promise.allSettled([log.stop(), events.stop()]);
  });
  const printAll = async <T>(source: RecordSource<T>, format: (record: T) => string) => {
    for await (const record of source) {
      if (isStopped) break;
      printLine(io.stdout, format(record));
    }
  };

  // Print everything that arrived before the connection was lost.
  const ends = await Promise.allSettled([
    printAll(log, (line) => (isJson ? formatJsonLine({ log: line }) : showText(line))),
    printAll(events, (event) => (isJson ? formatJsonLine(eventJson(event)) : formatEvent(event))),
  ]);
  if (isStopped) return 0;
  ignoreSignal();
  for (const end of ends) {
    if (end.status === 'rejected') failureText(end.reason);
  }
  printLine(io.stdout, `\n${REMOTE_ENDED}`);
  return 1;
}

const REMOTE_ENDED =
  'Remote side ended the monitor! This usually means that the\nremote side has exited or crashed.';
