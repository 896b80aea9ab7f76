/**
 * The entry point `@tserf/agent/job`: helpers for modules that `runJob` runs. Each thread of the pool loads its own copy of what such a
 * module imports, and `@tserf/agent/plugin`, which has these helpers too, would add zod to that.
 */

export { freeBytes } from '@tserf/core/free-bytes';
export { errorCode, errorText, systemErrorText } from '@tserf/core/internal';
export { isDiskFull, writingTo } from './system/disk-full.js';
export { syncDirSync } from './system/durable.js';
