import { printable } from '@tserf/core/internal';
import type { AddressRefusal } from '../http-client/tcp.js';
import {
  type CommandOptions,
  runCommand,
  ShellCommandError,
} from '../system/processes/run-command.js';
import { reasonOf } from '../system/reason-of.js';
import type { CheckDetails, CheckSettings } from './check-schema.js';
import { runNetworkCheck } from './network-check.js';
import { reasonLimit } from './protocol.js';

interface RunOptions extends Pick<CommandOptions, 'signal' | 'file' | 'dir' | 'environment'> {
  readonly refusal?: AddressRefusal;
}

/**
 * Runs a check once. Resolves if the service is healthy.
 *
 * @throws {Error} With a short reason, such as `status 503`. A failed command throws its
 *   `ShellCommandError`.
 */
export async function runCheck(
  check: CheckSettings,
  { refusal, ...options }: RunOptions,
): Promise<CheckDetails> {
  const { http, tcp, command, timeout } = check;
  const address = http ?? tcp;
  if (address !== undefined)
    return runNetworkCheck(address, check, { signal: options.signal, refusal });
  if (command !== undefined)
    await runCommand(command, { ...options, name: 'the health command', timeoutMs: timeout });
  return {};
}

/** The result of a check. The service is healthy unless `problem` is set. */
export interface CheckResult extends CheckDetails {
  /** Why the service is unhealthy. */
  readonly problem?: string | undefined;
}

/** A check in progress. It rejects if the service is unhealthy, and need not report details. */
// biome-ignore lint/suspicious/noConfusingVoidType: an async function without `return` must fit.
export type RunningCheck = Promise<CheckDetails | void>;

/** Turns the rejection of a check into a `problem`. */
export async function checkResultOf(check: RunningCheck): Promise<CheckResult> {
  try {
    return (await check) ?? {};
  } catch (error) {
    const reason = error instanceof ShellCommandError ? error.reason : reasonOf(error);
    return { problem: printable(reason).slice(0, reasonLimit) };
  }
}
