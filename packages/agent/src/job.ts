/**
 * Helpers for modules that are run with `runJob`. `@tserf/agent/plugin` also exports them, but
 * importing it would load zod in every thread of the pool.
 *
 * @example
 * ```ts
 * import { readFileSync } from 'node:fs';
 * import { errorCode } from '@tserf/agent/job';
 *
 * export function countLines(path: string): number {
 *   try {
 *     return readFileSync(path, 'utf8').split('\n').length - 1;
 *   } catch (error) {
 *     if (errorCode(error) === 'ENOENT') return 0;
 *     throw error;
 *   }
 * }
 * ```
 *
 * @experimental
 * @module
 */

export { freeBytes } from '@tserf/core/free-bytes';
export {
  errorCode,
  errorText,
  firstItems,
  syncDirSync,
  systemErrorText,
} from '@tserf/core/internal';
export { isDiskFull, withDiskFullContext } from './system/disk-full.js';
export { TserfError, type TserfErrorCode } from './system/tserf-error.js';
