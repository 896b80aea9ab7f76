import { setImmediate } from 'node:timers/promises';
import { formatGoDuration, pause, within } from '@tserf/agent/experimental';
import { CommandError, type Io, type RpcClient } from '@tserf/command';
import { interruptSignal } from '../../../shared/sessions/follow.js';
import { FrameReader } from '../frames.js';
import { type ConsolePoll, consoleProtocol, pageBytes, silenceLimitMs } from '../protocol.js';
import { PendingInput } from './pending-input.js';
import { sizeOf } from './terminal.js';

interface SignedRun {
  readonly app: string;
  readonly node: string;
  readonly signedCommand: string;
  readonly ticket: string;
}

/** Polling slows down to this interval while nothing happens. Input ends the wait. */
const idleDelayLimitMs = 200;

const interruptedCode = 130;

/**
 * Starts the command, connects it to this process's streams, and resolves to its exit code.
 *
 * @throws {CommandError} If it is refused, or does not run to its end.
 */
export async function attach(client: RpcClient, io: Io, run: SignedRun): Promise<number> {
  const { app, node, ticket, signedCommand } = run;
  const interrupted = interruptSignal(io);
  const frames = new FrameReader();
  let idle: AbortController | undefined;
  let activeAtMs = performance.now();
  let offset = 0;
  let exitCode: number | undefined;
  let reply = await send(client, {
    app,
    ticket,
    signedCommand,
    offset,
    action: 'read',
    size: sizeOf(io),
  });
  const input = new PendingInput(io.input, () => idle?.abort());
  try {
    while (true) {
      offset += reply.output.length;
      for (const [channel, data] of frames.read(reply.output)) {
        if (channel === 'exit') exitCode = data[0];
        else if (!interrupted.aborted || !isReaderBehind(io)) io[channel].write(data);
      }
      if (reply.end !== undefined) break;

      if (reply.output.length > 0 || (reply.wantsInput && input.isReady))
        activeAtMs = performance.now();
      else {
        idle = new AbortController();
        await pause(Math.min((performance.now() - activeAtMs) / 10, idleDelayLimitMs), idle.signal);
      }
      // Ctrl-C also ends the program that feeds a pipe. Let the signal arrive first, or that would
      // look like complete input.
      await setImmediate();
      const taken = reply.wantsInput && !interrupted.aborted ? input.take() : undefined;
      if (taken?.bytes.length) activeAtMs = performance.now();
      const action = interrupted.aborted ? 'stop' : isReaderBehind(io) ? 'wait' : 'read';
      reply = await send(
        client,
        { app, ticket, offset, action, size: sizeOf(io), endsInput: taken?.isLast },
        taken?.bytes,
      );
    }
  } finally {
    input.close();
  }
  // The CLI waits only for standard output before it exits.
  while (io.stderr.writableLength && !interrupted.aborted) await pause(idleDelayLimitMs);
  if (interrupted.aborted) return interruptedCode;
  if (exitCode !== undefined) return exitCode;
  throw new CommandError(`${node}: ${reply.end.reason ?? 'the command has no exit status'}`);
}

function isReaderBehind({ stdout, stderr }: Io): boolean {
  return (stdout.writableLength ?? 0) + (stderr.writableLength ?? 0) > 4 * pageBytes;
}

async function send(client: RpcClient, poll: ConsolePoll, bytes?: Uint8Array) {
  let output: Uint8Array = new Uint8Array();
  const onBytes = (attached: Uint8Array) => {
    output = attached;
  };
  const call = client.call(consoleProtocol.requests.run, poll, { bytes, onBytes });
  const reply = await within(silenceLimitMs, call, undefined);
  if (reply === undefined)
    throw new CommandError(`the agent has not responded for ${formatGoDuration(silenceLimitMs)}`);
  return { ...reply, output };
}
