import { after, errorText } from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import { CommandError, choice, type FlagTable, type Io, printLine } from '@tserf/command';

/** The input and the signed command must fit in one query together. */
export const stdinLimitBytes = 32 * 1_024;

/**
 * An inherited pipe may never be closed, which is indistinguishable from a slow producer. Fail
 * after this long without data, rather than run the command without its input.
 */
const silenceLimitMs = 5_000;

export const stdinFlag = {
  stdin: choice(
    'MODE',
    'auto: send standard input unless it is a terminal, and fail if no data arrives for 5s; wait: read it until EOF; none: do not read it.',
    ['auto', 'wait', 'none'],
  ),
} satisfies FlagTable;

/**
 * Reads the command's input according to `-stdin`.
 *
 * @throws {CommandError} If the input is too large, is unreadable, or stalls.
 */
export async function readStdin(mode: 'auto' | 'wait' | 'none', io: Io): Promise<Uint8Array> {
  if (mode === 'none' || (mode === 'auto' && io.onKey !== undefined)) return new Uint8Array();
  const { input } = io;
  const giveUp = () =>
    input.destroy(
      new TserfError(
        'INVALID',
        `the stream is open, but no data has arrived for ${silenceLimitMs / 1_000} s (use -stdin=none to ignore it, or -stdin=wait to keep waiting)`,
      ),
    );
  const watch = () => (mode === 'auto' ? after(silenceLimitMs, giveUp) : undefined);
  let timer = watch();
  let bytes = Buffer.alloc(0);
  try {
    for await (const chunk of input) {
      bytes = Buffer.concat([bytes, chunk]);
      if (bytes.length > stdinLimitBytes)
        throw new TserfError(
          'TOO_LARGE',
          `it is larger than ${stdinLimitBytes / 1_024} KiB (send a file with "tserf push")`,
        );
      timer?.cancel();
      timer = watch();
    }
  } catch (cause) {
    throw new CommandError(`cannot send standard input: ${errorText(cause)}`, { cause });
  } finally {
    timer?.cancel();
  }
  if (bytes.length > 0)
    printLine(
      io.stderr,
      `Sending ${bytes.length} bytes of standard input (to disable this, use -stdin=none)`,
    );
  return bytes;
}
