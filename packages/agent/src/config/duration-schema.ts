import { DurationError, parseGoDuration } from '@tserf/core/internal';
import * as z from 'zod';

/**
 * Duration syntax for the JSON Schema (protocol/agent §1.5): `30s`, `1m30s`, `0`. An empty string
 * means "not set".
 */
const pattern = '^([+-]?(0|((\\d+\\.?\\d*|\\.\\d+)(ns|us|µs|μs|ms|s|m|h))+))?$';

/**
 * Converts a Go duration to milliseconds. An empty string becomes 0, which counts as "not set" when
 * settings are merged.
 */
export const anyDuration = z
  .string({ error: 'a duration such as "30s"' })
  .transform((value, context) => {
    if (value === '') return 0;
    try {
      return parseGoDuration(value);
    } catch (error) {
      if (!(error instanceof DurationError)) throw error;
      context.addIssue({ code: 'custom', message: `${error.message} (example: 30s)` });
      return z.NEVER;
    }
  })
  .meta({ pattern });

/**
 * Returns a schema for a duration in a plugin's options. Users write a positive duration such as
 * `10s` or `1m30s`, and the plugin receives milliseconds. The option is required unless a default
 * is given.
 *
 * @example
 * ```ts
 * const options = z.strictObject({ every: duration('1m') });
 * ```
 */
export function duration(): z.ZodType<number, string>;
export function duration(defaultValue: string): z.ZodPrefault<z.ZodType<number, string>>;
export function duration(defaultValue?: string): z.ZodType<number, string | undefined> {
  const positive = anyDuration.refine((milliseconds) => milliseconds > 0, {
    error: 'must be longer than 0 (example: 30s)',
  });
  return defaultValue === undefined ? positive : positive.prefault(defaultValue);
}

/** Like {@link duration}, for a wait that users can turn off with `0s`. */
export function durationOrZero(): z.ZodType<number, string>;
export function durationOrZero(defaultValue: string): z.ZodPrefault<z.ZodType<number, string>>;
export function durationOrZero(defaultValue?: string): z.ZodType<number, string | undefined> {
  const schema = anyDuration.refine((milliseconds) => milliseconds >= 0, {
    error: 'must not be negative (example: 30s)',
  });
  return defaultValue === undefined ? schema : schema.prefault(defaultValue);
}
