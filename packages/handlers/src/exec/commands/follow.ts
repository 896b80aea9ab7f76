import { errorText, pause } from '@tserf/agent/plugin';
import type { AskNode } from '@tserf/command';
import { CommandError, readAnswer } from '@tserf/command';
import type { ExecAnswer, ExecEnd, ExecRequest } from '../index.js';
import type { MergedOutput } from './merged-output.js';

/** What the nodes of one command have in common. */
interface Run {
  readonly ask: AskNode;
  readonly order: string;
  readonly output: MergedOutput;
  /** Ends the command. */
  readonly signal: AbortSignal;
}

/** A node ends its command after the same time without a request. */
const silenceLimitMs = 15_000;

/** The delay between requests doubles while a command prints nothing. */
const delays = { firstMs: 20, longestMs: 500 };

const sample = { output: '', 'end?': { result: '', 'reason?': '' } };

/** Starts the command on a node, and passes on its output until it ends. Rejects when the own agent refuses or is lost. */
export async function follow(node: string, ticket: string, run: Run): Promise<ExecEnd> {
  const { ask, output, signal } = run;
  const decoder = new TextDecoder();
  let offset = 0;
  let delayMs = delays.firstMs;
  let heardMs = performance.now();
  let hasBegun = false;
  try {
    while (performance.now() - heardMs < silenceLimitMs) {
      const action = signal.aborted ? 'stop' : output.isBlocked ? 'wait' : 'read';
      const order = hasBegun || signal.aborted ? undefined : run.order;
      const received = await ask(node, { ticket, order, offset, action } satisfies ExecRequest);
      if (received?.text === '')
        return { result: 'refused', reason: 'the plugin @tserf/handlers/exec does not run there' };
      if (received !== undefined) {
        const answer = readAnswer<ExecAnswer>(received, sample);
        const bytes = Buffer.from(answer.output, 'base64');
        output.add(node, decoder.decode(bytes, { stream: answer.end === undefined }));
        if (answer.end !== undefined)
          return { result: answer.end.result, reason: answer.end.reason };
        offset += bytes.length;
        heardMs = performance.now();
        hasBegun = true;
        if (bytes.length > 0) delayMs = delays.firstMs;
      } else if (action === 'stop') break;
      await pause(delayMs);
      delayMs = Math.min(2 * delayMs, delays.longestMs);
    }
    const reason = hasBegun ? 'no answer any more' : 'no answer (does it run Serf?)';
    return { result: 'failed', reason };
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    return { result: 'failed', reason: errorText(error) };
  } finally {
    output.end(node);
  }
}
