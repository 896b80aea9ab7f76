import {
  isOperationError,
  OperationError,
  type OperationErrorCode,
  type Step,
} from '@tserf/core/internal';
import type { Outcome } from '../definition/command-types.js';
import { choice, commonFlags } from '../definition/flags.js';
import type { FormatContext } from '../definition/format.js';
import { type Io, onStopSignal } from '../output/io.js';
import { formatJson, formatJsonLine } from '../output/json.js';
import { printLine, showText, showValue } from '../output/output.js';

/** Maps `OperationError` codes to exit codes. */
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
 * Runs a long operation and returns its outcome. If it throws an `OperationError`, prints the error
 * and its remedy, and returns the matching exit code.
 *
 * The first SIGINT, SIGTERM or SIGHUP aborts the signal, so that `work` can stop and clean up. A
 * second one returns without waiting for the cleanup.
 *
 * @param leftovers Printed after a second interrupt. Should explain how to find any resources left
 *   behind.
 * @example
 * ```ts
 * return runOperation(context, 'delete backup.tmp manually', async (signal) => {
 *   await createBackup({ signal });
 *   return { text: 'Backup created', json: { ok: true } };
 * });
 * ```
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
    validateFlags(flags);
    return await Promise.race([work(interruption.signal), secondInterruption]);
  } catch (error) {
    if (!isOperationError(error)) throw error;
    printError(flags.format, io, error);
    return exitCodes[interruption.signal.aborted ? 'ABORTED' : error.code];
  } finally {
    ignoreSignals();
  }
}

/** Validation that applies to the flags of all operations. */
function validateFlags(flags: Readonly<Record<string, unknown>>): void {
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
    printLine(io.stderr, `Rolled back: ${showText(rolledBack.join(', '))}`);
  if (left.length > 0) printLine(io.stderr, `Not removed: ${showText(left.join(', '))}`);
}

/** The `-progress` flag, for commands with multiple steps. */
export const progressFlag = commonFlags({
  progress: choice(
    'FORM',
    'How to report progress: plain (one line per step), json, none, or auto (a single updating line on a terminal, otherwise plain).',
    ['auto', 'plain', 'json', 'none'],
  ),
});

/** Returns a function that reports steps on stderr. `form` is the value of `-progress`. */
export function stepPrinter({ stderr }: Io, form = 'auto'): (step: Step) => void {
  if (form === 'auto' && stderr.isTTY) return currentStepPrinter(stderr);
  return (step) => {
    if (form === 'none' || step.tookMs === undefined) return;
    printLine(stderr, form === 'json' ? formatJsonLine(stepJson(step)) : stepText(step));
  };
}

/** Converts a step to the object that `-progress=json` prints. */
export function stepJson({ name, subject, tookMs, index, total }: Step) {
  const position = index === undefined || total === undefined ? {} : { index, total };
  return { name, subject, took_ms: tookMs ?? null, ...position };
}

/** Shows only the latest step, on a single terminal line. */
function currentStepPrinter(terminal: Io['stderr']): (step: Step) => void {
  let before = '';
  return (step) => {
    // A wrapped line could not be overwritten. Some terminals report a width of 0.
    const line = stepText(step).slice(0, (terminal.columns || 80) - 1);
    printLine(terminal, `${before}${line}`);
    // Move the cursor up and clear that line.
    before = '\x1b[A\x1b[2K';
  };
}

function stepText({ name, subject, tookMs, index, total }: Step): string {
  const position = total === undefined ? '' : `${index}/${total}, `;
  return `${name} ${showValue(subject)} ${tookMs === undefined ? '…' : `(${position}${tookMs} ms)`}`;
}
