import { type CallErrorCode, pause } from '@tserf/agent/plugin';
import type { AskMember } from '@tserf/command';
import type { ExecEnd, protocol } from '../protocol.js';
import type { MergedOutput } from './merged-output.js';

/** What the nodes of one command have in common. */
interface Run {
  readonly ask: AskMember<typeof protocol.queries.poll>;
  readonly signedCommand: string;
  readonly stdin: Uint8Array;
  readonly output: MergedOutput;
  /** Ends the command. */
  readonly signal: AbortSignal;
}

/** A node ends its command after the same time without a request. */
const silenceLimitMs = 15_000;

/** The delay between requests doubles while a command prints nothing. */
const delays = { firstMs: 20, longestMs: 500 };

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
      const signedCommand = hasBegun || signal.aborted ? undefined : run.signedCommand;
      const stdin = signedCommand === undefined ? undefined : run.stdin;
      const reply = await ask(node, { ticket, signedCommand, offset, action }, stdin);
      if (reply?.status === 'error' && reply.code !== 'BUSY') return endOf(reply);
      if (reply?.status === 'ok') {
        const { bytes } = reply;
        const { end } = reply.output;
        output.add(node, decoder.decode(bytes, { stream: end === undefined }));
        if (end !== undefined) return { result: end.result, reason: end.reason };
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
  } finally {
    output.end(node);
  }
}

function endOf({ code, message }: { code: CallErrorCode; message: string }): ExecEnd {
  if (code === 'NO_PLUGIN')
    return { result: 'refused', reason: 'the plugin @tserf/handlers/exec does not run there' };
  return { result: code === 'REFUSED' ? 'refused' : 'failed', reason: message };
}
