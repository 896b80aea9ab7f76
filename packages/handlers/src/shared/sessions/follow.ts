import { pause } from '@tserf/agent/experimental';
import type { Reply } from '@tserf/agent/plugin';
import type { Io } from '@tserf/command';
import { type Poll, type PollReply, type SessionEnd, silenceLimitMs } from './protocol.js';
import type { Stream } from './session.js';

/** Receives session output as it arrives. */
export interface SessionOutput {
  /** Whether the reader, such as a pager, has fallen behind. */
  readonly isBlocked: boolean;
  /** @param stream Undefined unless the session keeps the two apart. */
  add(node: string, text: string, stream?: Stream): void;
  /** Called when a node has finished sending output. */
  end(node: string): void;
}

/** The state shared by all sessions of one command. */
export interface SessionCommand {
  /** The plugin's package name, for the error about nodes that lack it. */
  readonly plugin: string;
  readonly signedCommand: string;
  ticketFor(node: string): string;
  /** Resolves to undefined if the node does not respond. */
  ask(node: string, poll: Poll): Promise<Reply<PollReply> | undefined>;
  readonly output: SessionOutput;
  /** Stops the sessions. */
  readonly signal?: AbortSignal;
}

/** Polling backs off exponentially while a session prints nothing. */
const delays = { firstMs: 20, maxMs: 500 };

/**
 * Starts the session on a node, and forwards its output until it finishes. Rejects if the connected
 * agent refuses the poll or the connection is lost.
 */
export async function follow(node: string, command: SessionCommand): Promise<SessionEnd> {
  const { ask, output, signal } = command;
  const ticket = command.ticketFor(node);
  const decoders = { stdout: new TextDecoder(), stderr: new TextDecoder() };
  let offset = 0;
  let delayMs = delays.firstMs;
  let heardMs = performance.now();
  let hasStarted = false;
  try {
    while (performance.now() - heardMs < silenceLimitMs) {
      const action = signal?.aborted ? 'stop' : output.isBlocked ? 'wait' : 'read';
      const signedCommand = hasStarted || signal?.aborted ? undefined : command.signedCommand;
      const reply = await ask(node, { ticket, signedCommand, offset, action });
      if (reply?.status === 'error' && reply.code === 'NO_PLUGIN')
        return { result: 'refused', reason: `the plugin ${command.plugin} is not running there` };
      if (reply?.status === 'error' && reply.code !== 'BUSY')
        return { result: reply.code === 'REFUSED' ? 'refused' : 'failed', reason: reply.message };
      if (reply?.status === 'ok') {
        const { bytes } = reply;
        const { end, errorBytes } = reply.output;
        const add = (stream: Stream, part: Uint8Array) => {
          const text = decoders[stream].decode(part, { stream: end === undefined });
          output.add(node, text, errorBytes === undefined ? undefined : stream);
        };
        const errorsAt = bytes.length - (errorBytes ?? 0);
        add('stdout', bytes.subarray(0, errorsAt));
        if (errorBytes !== undefined) add('stderr', bytes.subarray(errorsAt));
        if (end !== undefined)
          return { result: end.result, reason: end.reason, exitStatus: end.exitStatus };
        offset += bytes.length;
        heardMs = performance.now();
        hasStarted = true;
        if (bytes.length > 0) delayMs = delays.firstMs;
      } else if (action === 'stop') break;
      await pause(delayMs);
      delayMs = Math.min(2 * delayMs, delays.maxMs);
    }
    const reason = hasStarted ? 'stopped responding' : 'no response';
    return { result: 'failed', reason };
  } finally {
    output.end(node);
  }
}

/**
 * Returns a signal that aborts on the first Ctrl-C, so that the sessions can be stopped cleanly. A
 * second Ctrl-C kills the process.
 */
export function interruptSignal(io: Io): AbortSignal {
  const interrupted = new AbortController();
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    const ignore = io.onSignal(name, () => {
      ignore();
      interrupted.abort();
    });
  }
  return interrupted.signal;
}
