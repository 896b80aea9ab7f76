/**
 * Everything that a plugin needs, including the agent's copy of Zod. The built-in plugins use no
 * other part of the agent. Start with `defineHandler` and `defineProtocol`, and see
 * docs/guides/writing-plugins.md.
 *
 * @example
 * ```ts
 * import { defineHandler, z } from '@tserf/agent/plugin';
 *
 * export default defineHandler({
 *   name: 'greeter',
 *   options: z.strictObject({ greeting: z.string().default('hello') }),
 *   on: ['member-join'],
 *   onMembers({ members }, { log, options }) {
 *     for (const { name } of members) log.info(`${options.greeting}, ${name}`);
 *   },
 * });
 * ```
 *
 * @module
 */

// Defining a plugin.

export { z } from 'zod';
export { duration, durationOrZero } from './config/duration-schema.js';
export { localPath } from './config/path-schema.js';
export type { ScheduleEvent } from './node/events/event-pattern.js';
export {
  defineHandler,
  type HandlerDefinition,
  type HandlerFunctions,
  type OptionsReview,
} from './plugins/define-handler.js';
export type { EventContext, HandlerContext, HandlerLog } from './plugins/handler-context.js';
export { parseOptionsFile } from './plugins/options-file.js';
export { problemText } from './plugins/problem-text.js';
export type { LoopOptions, Supervise } from './system/supervisor.js';

// Declared requests and queries.

export {
  type Asker,
  type AskMembersOptions,
  type AskOptions,
  askMembers,
  CallError,
  type CallErrorCode,
  defineProtocol,
  type InputOf,
  type MemberReplies,
  type OutputOf,
  outputsOf,
  type Protocol,
  type Reply,
  type Schema,
} from '@tserf/client';
export type { Call, CallFunctions } from './plugins/calls.js';

// Member-to-member requests and key ownership.

export type { IncomingRequest, RequestErrorCode } from '@tserf/core';
export { Owners, RequestError } from '@tserf/core/internal';

// Cluster-wide cron jobs.

export { type CronProblem, cronProblem } from './handlers/schedule/cron.js';
export {
  type ScheduledTask,
  type ScheduledTaskState,
  ScheduledTasks,
} from './handlers/schedule/scheduled-tasks.js';

// Service health.

export { type CheckResult, checkResultOf, type RunningCheck, runCheck } from './health/check.js';
export {
  type Check,
  type CheckDetails,
  checkSchema,
  checkTargetShape,
} from './health/check-schema.js';
export {
  type ServiceStatus,
  serviceStatusSchema,
  servicesQuery,
  type Warning,
  warningsQuery,
} from './health/protocol.js';
export type { ServiceCheck, Services, WatchOptions } from './health/services.js';
export {
  areValidDigests,
  differingSettings,
  type SettingDigests,
} from './health/setting-digests.js';
export {
  downServices,
  downTag,
  hasUnlistedDown,
  mayBeDown,
  serviceNamePattern,
} from './node/tags/down-tag.js';
export { drainedServices, drainTag, isDrained } from './node/tags/drain-tag.js';
export { portsTag, publishedPorts } from './node/tags/ports-tag.js';

// Load balancers.

export type { PoolReader, PoolReading, PoolServer, PoolSite } from './health/pools/pool.js';
export type { Routing } from './health/pools/routing.js';

// Cluster status.

export { clusterStatus } from './status/cluster-status.js';
export type { InventoryOptions, KnownNode, StatusFacts } from './status/facts.js';
export { nodesWithPlugin, nodesWithRelease, nodesWithService } from './status/find-nodes.js';
export {
  type ClusterStatus,
  clusterStatusSchema,
  type InventoryNode,
  type NodeSummary,
  type ServiceInstance,
  type ServiceSummary,
  statusProtocol,
} from './status/protocol.js';
export { readInventory, readStatus } from './status/read-status.js';

// Leases on services.

export type { ServiceDeclaration, ServiceReport } from './health/service-report.js';
export type {
  ObservedAvailability,
  ServiceAvailability,
  ServiceCondition,
} from './health/vocabulary.js';
export {
  type LeaseAsker,
  type LeaseResult,
  type LeaseScope,
  NodeLease,
  renewMs,
  serviceKey,
} from './leases/holder.js';
export { type LocalLeases, leaseTtlMs } from './leases/lease-table.js';
export {
  describeOtherNodes,
  isFaulty,
  isOutOfService,
  isUnsettled,
  lastNodeRemedy,
  mayBeInPool,
  mayGoDown,
  type OtherNode,
  type Takedown,
  type TakedownVerdict,
} from './leases/may-go-down.js';
export {
  type LeaseHolder,
  leaseHolderSchema,
  leaseProtocol,
  leasesQuery,
} from './leases/protocol.js';

// Maintenance and retirement.

export { propagationMs } from './health/service-report.js';
export { maintenanceLimits } from './maintenance/command.js';
export { maintenanceProtocol } from './maintenance/protocol.js';
export { type NodeRecord, retireLimitMs } from './node/node-record.js';

// Queries for agent reports, for use with `ask`, and their types.

export {
  handlerSummariesQuery,
  handlerSummarySchema,
  logQuery,
  type NodeReport,
  nodeReportQuery,
  usageSchema,
} from './handlers/report-protocol.js';
export type { TimelineEntry, TimelineNote } from './node/timeline.js';
export { timelineEntrySchema, timelineQuery } from './node/timeline-protocol.js';

// HTTP requests.

export { connectTcp, httpRequest, tlsOptions } from './http-client/client.js';
export { HttpError, type HttpErrorCode } from './http-client/http-error.js';
export type { AddressRefusal } from './http-client/tcp.js';
export type { HttpRequestOptions, HttpResponse } from './http-client/types.js';
export { escapeCredentials, httpUrl } from './http-client/url-credentials.js';
export { redactUrl } from './http-client/urls.js';

// State on disk.

export { unsupportedData } from './plugins/unsupported-data.js';
export { listFormat, type StateFormat, validEntries } from './state/format.js';
export type { StateDirectory } from './state/state-directory.js';
export { type StateFile, StateFileError, type StateFileErrorCode } from './state/state-file.js';
export { openEnum } from './system/open-enum.js';

// Processes, threads and files.

export { freeBytes } from '@tserf/core/free-bytes';
export {
  ControlError,
  type ControlOptions,
  controlLines,
  requestControl,
} from './system/control-socket.js';
export { createDir } from './system/create-dir.js';
export { diskUsage, removeDir, withDiskTimeout } from './system/disk.js';
export { isDiskFull, withDiskFullContext } from './system/disk-full.js';
export { reserveSpace, withReservedSpace } from './system/disk-reserve.js';
export { createPublicDir, syncTree } from './system/durable.js';
export { memoryUsage } from './system/memory.js';
export {
  type CommandOptions,
  runCommand,
  ShellCommandError,
} from './system/processes/run-command.js';
export { type JobOptions, runJob } from './system/processes/run-job.js';

// Errors, timers, text, addresses and member selection.

export {
  abortable,
  addressBytes,
  after,
  byCodePoint,
  createMutex,
  distanceNanoseconds,
  errorCode,
  errorText,
  expandHome,
  formatGoDuration,
  isDirRefusal,
  joinHostPort,
  type MemberSelector,
  memberSelector,
  Networks,
  parseNetwork,
  pause,
  plural,
  printable,
  readJson,
  replaceFile,
  shellWord,
  shortList,
  syncDir,
  systemErrorText,
  type Timer,
  tserfVersion,
  within,
  withSignal,
} from '@tserf/core/internal';
export { reasonOf } from './system/reason-of.js';
export { TserfError, type TserfErrorCode } from './system/tserf-error.js';
