/** The entry point `@tserf/agent/plugin`: everything that a plugin needs, including the agent's copy of zod. */

export {
  type Asker,
  type AskOptions,
  CallError,
  type CallErrorCode,
  defineProtocol,
  type InputOf,
  type OutputOf,
  type Protocol,
  type Reply,
  type Schema,
} from '@tserf/client';
export { freeBytes } from '@tserf/core/free-bytes';
export {
  abortable,
  addressBytes,
  after,
  byCodePoint,
  distanceNanoseconds,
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
  shellWord,
  systemErrorText,
  type Timer,
  within,
  withSignal,
} from '@tserf/core/internal';
export { z } from 'zod';
export { duration } from './config/duration-schema.js';
export {
  handlerSummariesQuery,
  handlerSummarySchema,
  logQuery,
  type NodeReport,
  nodeReportQuery,
} from './handlers/report-protocol.js';
export {
  type Check,
  type CheckResult,
  checkSchema,
  resultOf,
  runCheck,
  targetShape,
} from './health/check.js';
export type { Refusal } from './health/contact.js';
export { type ServiceStatus, serviceStatusSchema, servicesQuery } from './health/protocol.js';
export type { ServiceCheck, Services, WatchOptions } from './health/services.js';
export { downServices, downTag, serviceName } from './node/tags/down-tag.js';
export {
  type TimelineEntry,
  type TimelineNote,
  timelineEntrySchema,
  timelineQuery,
} from './node/timeline.js';
export type { Call, CallFunctions } from './plugins/calls.js';
export {
  defineHandler,
  type HandlerDefinition,
  type HandlerFunctions,
} from './plugins/define-handler.js';
export type { EventContext, HandlerContext, HandlerLog } from './plugins/handler-context.js';
export { problemText } from './plugins/problem-text.js';
export { createDir } from './system/create-dir.js';
export { diskUsage, fromDisk, removeDir } from './system/disk.js';
export { isDiskFull, writingTo } from './system/disk-full.js';
export {
  type CommandOptions,
  runCommand,
  ShellCommandError,
} from './system/processes/run-command.js';
export { type JobOptions, runJob } from './system/processes/run-job.js';
export { reasonOf } from './system/reason-of.js';
