import {
  isOperationError,
  OperationError,
  type OperationErrorCode,
  type Step,
} from '@tserf/core/internal';
import type { Outcome } from '../definition/command-types.js';
import { choice, type FlagTable } from '../definition/flags.js';
import type { FormatContext } from '../definition/format.js';
import { type Io, onStopSignal } from '../output/io.js';
import { formatJson, formatJsonLine } from '../output/json.js';
import { printLine, showText, showValue } from '../output/output.js';

/** The exit code for each code of `OperationError`. */
const exitCodes: Readonly<Record<OperationErrorCode, number>> = {
  FAILED: 1,
  INVALID: 2,
  UNREACHABLE: 3,
  NOT_FOUND: 4,
  CONFLICT: 5,
  TIMEOUT: 6,
  ABORTED: 130,
};

/**
 * Runs a longer operation and returns its outcome. Prints its error, with what to do about it. The first SIGINT, SIGTERM
 * or SIGHUP aborts the signal, so that `work` ends and cleans up; the second one does not wait for that, and prints
 * `leftovers`, which says how to find what is left.
 */
export async function runOperation(
  context: FormatContext,
  leftovers: string | (() => Promise<string>),
  work: (signal: AbortSignal) => Promise<Outcome>,
): Promise<Outcome> {
  const { flags, io } = context;
  const interruption = new AbortController();
  let giveUp = (_exitCode: number) => {};
  const secondInterruption = new Promise<number>((resolve) => {
    giveUp = resolve;
  });
  const onInterrupt = async () => {
    if (!interruption.signal.aborted) return interruption.abort();
    const text = typeof leftovers === 'string' ? leftovers : await leftovers();
    printLine(io.stderr, `Interrupted again: ${text}`);
    giveUp(exitCodes.ABORTED);
  };
  const ignoreSignals = onStopSignal(io, onInterrupt);
  try {
    refuseInvalidFlags(flags);
    return await Promise.race([work(interruption.signal), secondInterruption]);
  } catch (error) {
    if (!isOperationError(error)) throw error;
    printError(flags.format, io, error);
    return exitCodes[interruption.signal.aborted ? 'ABORTED' : error.code];
  } finally {
    ignoreSignals();
  }
}

/** Checks what is the same for the flags of all operations. */
function refuseInvalidFlags(flags: Readonly<Record<string, unknown>>): void {
  for (const [name, value] of Object.entries(flags)) {
    if (typeof value === 'number' && value < 0)
      throw new OperationError('INVALID', `-${name} must not be negative`);
  }
}

function printError(format: string, io: Io, error: OperationError): void {
  const { code, message, remedy, serviceCode, rolledBack, left } = error;
  if (format === 'json') {
    const result = {
      ok: false,
      error: { code, message, hint: remedy ?? null, ...(serviceCode && { cause: serviceCode }) },
      rolled_back: rolledBack,
      left,
    };
    printLine(io.stdout, formatJson(result));
    return;
  }
  printLine(io.stderr, `Error: ${showText(message)}`);
  if (remedy !== undefined) printLine(io.stderr, `What to do: ${showText(remedy)}`);
  if (rolledBack.length > 0)
    printLine(io.stderr, `Removed again: ${showText(rolledBack.join(', '))}`);
  if (left.length > 0) printLine(io.stderr, `Not removed: ${showText(left.join(', '))}`);
}

/** The flag of commands that take several steps. */
export const progressFlag = {
  progress: choice(
    'FORM',
    'How to report steps: plain (a line for each), json, none, or auto: on a terminal, one line that shows the present step; elsewhere plain.',
    ['auto', 'plain', 'json', 'none'],
  ),
} satisfies FlagTable;

/** Reports steps on stderr. */
export function stepPrinter({ stderr }: Io, form = 'auto'): (step: Step) => void {
  if (form === 'auto' && stderr.isTTY) return presentStepPrinter(stderr);
  return (step) => {
    if (form === 'none' || step.tookMs === undefined) return;
    printLine(stderr, form === 'json' ? formatJsonLine(stepJson(step)) : stepText(step));
  };
}

export function stepJson({ name, subject, tookMs, index, total }: Step) {
  const place = index === undefined || total === undefined ? {} : { index, total };
  return { name, subject, took_ms: tookMs ?? null, ...place };
}

/** Shows only the last report, in one line of a terminal. */
function presentStepPrinter(terminal: Io['stderr']): (step: Step) => void {
  let before = '';
  return (step) => {
    // A line that wraps could not be replaced. Some terminals have no size, and say 0.
    const line = stepText(step).slice(0, (terminal.columns || 80) - 1);
    printLine(terminal, `${before}${line}`);
    // To the line above, and clears it.
    before = '\x1b[A\x1b[2K';
  };
}

function stepText({ name, subject, tookMs, index, total }: Step): string {
  const place = total === undefined ? '' : `${index}/${total}, `;
  return `${name} ${showValue(subject)} ${tookMs === undefined ? '…' : `(${place}${tookMs} ms)`}`;
}
