import { OperationError, retry } from '@tserf/core/internal';
import { toOperationError } from './aws-error.js';

/** Options of functions that change something. */
export interface ChangeOptions {
  /** Only asks EC2 whether it would do it. */
  readonly isDryRun?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Sends a request that changes something, or its dry run. */
export async function sendChange(
  { isDryRun = false }: ChangeOptions,
  send: (parameters: { readonly DryRun?: true }) => Promise<unknown>,
): Promise<void> {
  await (isDryRun ? dryRun(() => send({ DryRun: true })) : send({}));
}

/**
 * Sends a request with `DryRun: true`. EC2 answers with an error in any case; one of them means that it would carry out the
 * request.
 */
export async function dryRun(send: () => Promise<unknown>): Promise<void> {
  try {
    await send();
  } catch (error) {
    if (!(error instanceof OperationError) || error.serviceCode !== 'DryRunOperation') throw error;
  }
}

/**
 * Repeats a task, for up to half a minute, while it fails for a reason that passes: all parts of AWS need some seconds until they
 * know about a change.
 */
export async function retryWhile<T>(
  isPassing: (reason: OperationError) => boolean,
  task: () => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  const pausesMs = Array.from({ length: 14 }, (_, at) => 250 * (at + 1));
  const canRetry = (error: unknown) => isPassing(toOperationError(error));
  return retry(task, { pausesMs, canRetry, signal }).catch((error) => {
    throw toOperationError(error);
  });
}
