import { shellWord } from '@tserf/agent/plugin';
import { type Result, showValue } from '@tserf/command';
import { NoReleaseError, StoppedError } from '../client/operator.js';
import type { RolloutAction } from '../protocol/history.js';
import { stopText } from './progress-text.js';
import type { SubmitterOptions } from './submit.js';

/**
 * Reports a change that was refused before it was signed, with a code for scripts.
 *
 * @throws The error, if it is no such refusal.
 */
export function refusalResult(
  error: unknown,
  action: Exclude<RolloutAction, 'start'>,
  { kind, resource }: SubmitterOptions,
): Result {
  const result = (code: string, reason: string): Result => ({
    note: showValue(`Error: ${reason}`),
    json: { ok: false, resource, action, code, reason },
    exitCode: 1,
  });
  if (error instanceof NoReleaseError) return result('no_release', error.message);
  if (!(error instanceof StoppedError)) throw error;
  const start = `run "tserf ${kind.command} start ${shellWord(resource)}"`;
  const remedy = action === 'restart' ? start : `repeat the command with -start, or ${start} first`;
  return result(
    'stopped',
    `${resource} was ${stopText(error.stop)}, so nothing was changed. Once it may run again, ${remedy}`,
  );
}
