import { z } from 'zod';

/** What a later version can add to an enum. Anything else is invalid. */
const word = /^[\w-]{1,64}$/;

/**
 * Like `z.enum`, for a value in a reply or a state file that a newer version may have written. A
 * word that is not in `values` is read as `fallback`, so that the data around it stays usable.
 *
 * @param fallback Must not claim that anything is in order.
 * @example
 * ```ts
 * const result = openEnum(['succeeded', 'failed', 'unknown'], 'unknown');
 * ```
 */
export function openEnum<const Value extends string>(
  values: readonly Value[],
  fallback: NoInfer<Value>,
): z.ZodPipe<z.ZodTransform<Value, Value>, z.ZodEnum<{ [Each in Value]: Each }>> {
  const known: readonly unknown[] = values;
  const isNew = (value: unknown) =>
    typeof value === 'string' && word.test(value) && !known.includes(value);
  return z.preprocess((value) => (isNew(value) ? fallback : value), z.enum(values)) as never;
}
