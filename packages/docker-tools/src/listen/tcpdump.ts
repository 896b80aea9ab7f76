import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Readable } from 'node:stream';
import { OperationError } from '@tserf/core/internal';
import { CaptureReader, type Frame } from './capture-reader.js';

/**
 * Starts to capture the frames of an interface that match a filter in tcpdump's language. They end when the interface disappears
 * or `signal` is aborted. Read them to their end, or abort `signal`. Rejects with `OperationError`.
 */
export async function captureFrames(
  interfaceName: string,
  filter: string,
  signal: AbortSignal,
): Promise<AsyncIterable<Frame>> {
  // -U: packets arrive at once. `--` keeps a filter from being read as an option.
  const options = ['-i', interfaceName, '-n', '-U', '-w', '-', '--'];
  const child = spawn('tcpdump', filter === '' ? options : [...options, filter], {
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const end = () => child.kill();
  signal.addEventListener('abort', end, { once: true });
  if (signal.aborted) end();

  let messages = '';
  const ready = new Promise<undefined>((resolve) => {
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      messages += text;
      if (messages.includes('listening on')) resolve(undefined);
    });
  });
  const problem = once(child, 'close').then(
    ([code]) => {
      // The interface of a container disappears when it stops.
      const isGone = /interface (disappeared|went down)/i.test(messages);
      if (code === 0 || signal.aborted || isGone) return undefined;
      if (/permission|not permitted/i.test(messages)) {
        return new OperationError('UNREACHABLE', messages.trim(), { remedy: 'run this as root' });
      }
      return new OperationError('FAILED', messages.trim() || `tcpdump exited with ${code}`);
    },
    (error: Error) =>
      new OperationError('FAILED', `tcpdump does not start: ${error.message}`, {
        remedy: 'install it, for example with: apt-get install tcpdump',
      }),
  );
  const early = await Promise.race([ready, problem]);
  if (early !== undefined) throw early;
  return readFrames(child.stdout, problem, end);
}

async function* readFrames(
  capture: Readable,
  problem: Promise<OperationError | undefined>,
  end: () => void,
): AsyncGenerator<Frame> {
  const reader = new CaptureReader();
  try {
    for await (const chunk of capture) yield* reader.read(chunk);
    const error = await problem;
    if (error !== undefined) throw error;
  } finally {
    end();
  }
}
