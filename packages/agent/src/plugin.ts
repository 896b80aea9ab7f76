/** The entry point `@tserf/agent/plugin`: everything that a plugin needs, including the agent's copy of zod. */

export { freeBytes } from '@tserf/core/free-bytes';
export {
  abortable,
  addressBytes,
  after,
  byCodePoint,
  distanceNanoseconds,
  downServices,
  errorCode,
  errorText,
  formatGoDuration,
  isDirRefusal,
  joinHostPort,
  type MemberSelector,
  memberMismatch,
  memberSelector,
  Networks,
  oneAtATime,
  onlyTserf,
  parseNetwork,
  pause,
  printable,
  readJson,
  replaceFile,
  serviceName,
  servicesQuery,
  shellWord,
  systemErrorText,
  type Timer,
  within,
  withSignal,
} from '@tserf/core/internal';
export { z } from 'zod';
export { duration } from './config/duration-schema.js';
export {
  type Check,
  checkSchema,
  type Result,
  resultOf,
  runCheck,
  targetShape,
} from './health/check.js';
export type { Refusal } from './health/contact.js';
export { newService } from './health/service-state.js';
export { Services } from './health/services.js';
export type { Service } from './health/watcher.js';
export {
  defineHandler,
  type EventContext,
  type HandlerContext,
  type HandlerDefinition,
  type HandlerFunctions,
  type HandlerLog,
  HandlerRequest,
} from './plugins/define-handler.js';
export { problemText } from './plugins/problem-text.js';
export { reasonOf } from './plugins/reason-of.js';
export { createDir } from './system/create-dir.js';
export { diskUsage, fromDisk, removeDir } from './system/disk.js';
export { isDiskFull, writingTo } from './system/disk-full.js';
export {
  type CommandOptions,
  runCommand,
  ShellCommandError,
} from './system/processes/run-command.js';
export { type JobOptions, runJob } from './system/processes/run-job.js';
