import { OperationError, retry } from '@tserf/core/internal';
import { toOperationError } from './aws-error.js';

/** Options for functions that modify AWS resources. */
export interface ChangeOptions {
  /** Only checks whether EC2 would accept the request. */
  readonly isDryRun?: boolean | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Sends a mutating request, as a dry run if `isDryRun` is set. */
export async function sendChange(
  { isDryRun = false }: ChangeOptions,
  send: (parameters: { readonly DryRun?: true }) => Promise<unknown>,
): Promise<void> {
  await (isDryRun ? dryRun(() => send({ DryRun: true })) : send({}));
}

/**
 * Runs a request that has `DryRun: true`. EC2 always responds with an error, and `DryRunOperation`
 * means that the request would have succeeded.
 */
export async function dryRun(send: () => Promise<unknown>): Promise<void> {
  try {
    await send();
  } catch (error) {
    if (!(error instanceof OperationError) || error.serviceCode !== 'DryRunOperation') throw error;
  }
}

/**
 * Retries a task for up to 30 seconds while it fails with a retryable error. AWS is eventually
 * consistent, so a change takes a few seconds to become visible.
 */
export async function retryWhile<T>(
  isRetryable: (reason: OperationError) => boolean,
  task: () => Promise<T>,
  signal?: AbortSignal,
): Promise<T> {
  const pausesMs = Array.from({ length: 14 }, (_, at) => 250 * (at + 1));
  const canRetry = (error: unknown) => isRetryable(toOperationError(error));
  return retry(task, { pausesMs, canRetry, signal }).catch((error) => {
    throw toOperationError(error);
  });
}
