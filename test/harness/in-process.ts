import { Readable } from 'node:stream';
import type { Io } from '@tserf/command';
import { main } from 'tserf';
import type { Finished } from './processes.ts';

// Agents that fail to start do not remove their signal listeners, so Node would warn about a leak.
process.setMaxListeners(0);

/** Runs tserf in the test process, which is a hundred times faster than spawning it. */
export async function runInProcess(
  args: readonly string[],
  env: Io['env'] = {},
): Promise<Finished> {
  const stdout = new OutputBuffer();
  const stderr = new OutputBuffer();
  const code = await main(args, {
    stdout,
    stderr,
    env,
    onSignal: () => () => {},
    outliveOutput: () => {},
    input: Readable.from([]),
    lastArgument: () => undefined,
  });
  return { code, stdout: stdout.text, stderr: stderr.text };
}

class OutputBuffer {
  readonly #parts: Uint8Array[] = [];

  write(text: string | Uint8Array): void {
    this.#parts.push(Buffer.from(text as Uint8Array));
  }

  get text(): string {
    return Buffer.concat(this.#parts).toString('utf8');
  }
}
