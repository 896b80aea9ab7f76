import { printable } from '@tserf/core/internal';
import { z } from 'zod';
import { duration } from '../config/duration-schema.js';
import {
  type CommandOptions,
  runCommand,
  ShellCommandError,
} from '../system/processes/run-command.js';
import { reasonOf } from '../system/reason-of.js';
import { type AddressRefusal, contact } from './contact.js';
import { reasonLimit } from './protocol.js';

/** A text is the short form of a check. Something like `ftp://HOST` is a mistake, not a command. */
function expandText(value: unknown): unknown {
  if (typeof value !== 'string') return value;
  if (/^https?:/i.test(value)) return { http: value };
  return /^[a-z][a-z\d+.-]*:\/\/|^tcp:/i.test(value) ? { tcp: value } : { command: value };
}

/** What a check contacts, in the options and in requests of other members. */
export const checkTargetShape = {
  http: z
    .string()
    .max(2_048)
    .regex(/^https?:\/\/./, 'must be http://… or https://…')
    .refine((text) => URL.canParse(text), 'is not a valid address')
    .optional(),
  tcp: z
    .string()
    .max(300)
    .regex(/^tcp:\/\/.+:\d+$/, 'must be http://…, https://…, tcp://HOST:PORT or a command')
    .refine((text) => URL.canParse(text), 'is not a valid address')
    .optional(),
  /** For `http`, such as `Host` for servers with many sites. */
  headers: z.record(z.string().max(100), z.string().max(2_048)).default({}),
};

/** A check of a service: `http://…`, `https://…`, `tcp://HOST:PORT`, a command, or an object with one of them and more settings. */
export const checkSchema = z.preprocess(
  expandText,
  z
    .strictObject({
      ...checkTargetShape,
      command: z.string().min(1).optional(),
      /** The time from one check to the next: 5 s by default, and 30 s for a command, which costs more. */
      every: duration().optional(),
      /** A check that takes longer has failed. */
      timeout: duration('5s'),
      /** The service is down after so many failures in a row. */
      failures: z.int().min(1).max(1_000).default(3),
      /** It is up again after so many good answers in a row. */
      recoveries: z.int().min(1).max(1_000).default(2),
      /** So many other members run the check, and the service is down when all of them agree. */
      from: z.int().min(1).max(10).optional(),
    })
    .refine(({ http, tcp, command }) => [http, tcp, command].filter(Boolean).length === 1, {
      error: "needs one of 'http', 'tcp' and 'command'",
    })
    .refine(({ command, from }) => command === undefined || from === undefined, {
      error: "'from' needs 'http' or 'tcp': members run no commands for each other",
    })
    .transform((check) => ({
      ...check,
      every: check.every ?? (check.command === undefined ? 5_000 : 30_000),
    })),
);

export type Check = Readonly<z.output<typeof checkSchema>>;

interface RunOptions extends Pick<CommandOptions, 'signal' | 'file' | 'dir' | 'environment'> {
  readonly refusal?: AddressRefusal;
}

/**
 * Runs a check once. Resolves when the service is fine.
 *
 * @throws {Error} with the reason in a few words, such as `status 503`. A failed command throws its ShellCommandError
 */
export async function runCheck(
  { http, tcp, command, headers, timeout }: Omit<Check, 'every' | 'failures' | 'recoveries'>,
  { refusal, ...options }: RunOptions,
): Promise<void> {
  const address = http ?? tcp;
  if (command !== undefined) await runCommand(command, { ...options, timeoutMs: timeout });
  else if (address !== undefined)
    await contact(address, { headers, timeoutMs: timeout, signal: options.signal, refusal });
}

/** What a check has shown. */
export interface CheckResult {
  /** Why the service is not fine. */
  readonly problem?: string | undefined;
}

/** The result of a check that rejects when the service is not fine. */
export async function checkResultOf(check: Promise<void>): Promise<CheckResult> {
  try {
    await check;
    return {};
  } catch (error) {
    const reason = error instanceof ShellCommandError ? error.reason : reasonOf(error);
    return { problem: printable(reason).slice(0, reasonLimit) };
  }
}
