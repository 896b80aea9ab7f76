import type { Io } from '../output/io.js';
import { printLine } from '../output/output.js';

/**
 * Asks for one line on the terminal, without showing what is typed. Resolves to `undefined` after
 * Ctrl-C or Ctrl-D, if `signal` is aborted, or if standard input is not a terminal.
 */
export async function askHidden(
  { onKey, stderr }: Io,
  prompt: string,
  signal?: AbortSignal,
): Promise<string | undefined> {
  if (onKey === undefined || signal?.aborted) return undefined;
  return new Promise((resolve) => {
    const typed: string[] = [];
    const finish = (answer: string | undefined) => {
      stop();
      signal?.removeEventListener('abort', cancel);
      printLine(stderr, '');
      resolve(answer);
    };
    const cancel = () => finish(undefined);
    const stop = onKey((key) => {
      if (key === '\x7f' || key === '\b') typed.pop();
      else if (key === '\x03' || key === '\x04') cancel();
      else if (key === '\r' || key === '\n') finish(typed.join(''));
      else typed.push(key);
    });
    signal?.addEventListener('abort', cancel);
    // Prompt only after echo has been turned off.
    stderr.write(prompt);
  });
}
