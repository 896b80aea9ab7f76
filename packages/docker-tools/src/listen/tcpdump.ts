import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Readable } from 'node:stream';
import { OperationError } from '@tserf/core/internal';
import { CaptureReader, type Frame } from './capture-reader.js';

/**
 * Starts capturing the frames on an interface that match a tcpdump filter. The iterator ends when
 * the interface disappears or `signal` is aborted, so either consume it fully or abort. Rejects
 * with `OperationError`.
 */
export async function captureFrames(
  interfaceName: string,
  filter: string,
  signal: AbortSignal,
): Promise<AsyncIterable<Frame>> {
  // -U flushes each packet immediately. `--` keeps the filter from being parsed as an option.
  const options = ['-i', interfaceName, '-n', '-U', '-w', '-', '--'];
  const child = spawn('tcpdump', filter === '' ? options : [...options, filter], {
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const stop = () => child.kill();
  signal.addEventListener('abort', stop, { once: true });
  if (signal.aborted) stop();

  let messages = '';
  const ready = new Promise<undefined>((resolve) => {
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      messages += text;
      if (messages.includes('listening on')) resolve(undefined);
    });
  });
  const problem = once(child, 'close').then(
    ([code]) => {
      // A container's interface disappears when the container stops.
      const isGone = /interface (disappeared|went down)/i.test(messages);
      if (code === 0 || signal.aborted || isGone) return undefined;
      if (/permission|not permitted/i.test(messages)) {
        return new OperationError('UNREACHABLE', messages.trim(), { remedy: 'run this as root' });
      }
      return new OperationError('FAILED', messages.trim() || `tcpdump exited with ${code}`);
    },
    (error: Error) =>
      new OperationError('FAILED', `cannot start tcpdump: ${error.message}`, {
        remedy: 'install it, for example with: apt-get install tcpdump',
      }),
  );
  const early = await Promise.race([ready, problem]);
  if (early !== undefined) throw early;
  return readFrames(child.stdout, problem, stop);
}

async function* readFrames(
  capture: Readable,
  problem: Promise<OperationError | undefined>,
  stop: () => void,
): AsyncGenerator<Frame> {
  const reader = new CaptureReader();
  try {
    for await (const chunk of capture) yield* reader.read(chunk);
    const error = await problem;
    if (error !== undefined) throw error;
  } finally {
    stop();
  }
}
