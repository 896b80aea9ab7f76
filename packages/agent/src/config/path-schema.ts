import { expandHome } from '@tserf/core/internal';
import * as z from 'zod';

/**
 * Returns a schema for a path on this machine. A leading `~` becomes the home directory of the
 * agent's user, before any further checks.
 *
 * @example
 * ```ts
 * const options = z.strictObject({ file: localPath().min(1) });
 * ```
 */
export function localPath(): z.ZodString {
  return z.string().overwrite(expandHome);
}
