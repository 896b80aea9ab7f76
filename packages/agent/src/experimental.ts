/**
 * What the built-in plugins use in addition to `@tserf/agent/plugin`. Any plugin can import it, but
 * it may change in any minor release.
 *
 * @experimental
 * @module
 */

// Options and calls.

export type { Asker, Schema } from '@tserf/client';
export { parseOptionsFile } from './plugins/options-file.js';
export { problemText } from './plugins/problem-text.js';
export { unsupportedData } from './plugins/unsupported-data.js';

// Cluster-wide cron jobs.

export { cronProblem } from './handlers/schedule/cron.js';
export { type ScheduledTask, ScheduledTasks } from './handlers/schedule/scheduled-tasks.js';

// This machine's sockets.

export { type Listener, readListeners, readUserNames } from './system/sockets.js';

// Service health.

export { addressAsUrl } from './health/address-as-url.js';
export { checkResultOf, type RunningCheck, runCheck } from './health/check.js';
export { type Check, checkSchema, checkTargetShape } from './health/check-schema.js';
export { ResponseError } from './health/network-check.js';
export {
  serviceLimit,
  serviceStatusSchema,
  servicesQuery,
  warningsQuery,
} from './health/protocol.js';
export { downServices, hasUnlistedDown, serviceNamePattern } from './node/tags/down-tag.js';
export { drainedServices, drainTag } from './node/tags/drain-tag.js';
export { portsTag } from './node/tags/ports-tag.js';

// Load balancers.

export type { PoolReading, PoolServer, PoolSite, ReadOccasion } from './health/pools/pool.js';
export { poolsQuery } from './health/pools/protocol.js';
export type { Routing } from './health/pools/routing.js';

// Cluster status.

export { clusterStatus } from './status/cluster-status.js';
export type { InventoryOptions, KnownNode, StatusFacts } from './status/facts.js';
export { nodesWithRelease } from './status/find-nodes.js';
export {
  clusterStatusSchema,
  type NodeSummary,
  type ServiceInstance,
  type ServiceSummary,
  serviceStopSchema,
  statusProtocol,
} from './status/protocol.js';
export { readInventory, readStatus } from './status/read-status.js';
export { isUnderStop, newestStop } from './status/stops.js';

// Leases on services.

export type { ServiceDeclaration, ServiceReport, ServiceStop } from './health/service-report.js';
export type { ObservedAvailability, ServiceAvailability } from './health/vocabulary.js';
export {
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
export type { TimelineEntry } from './node/timeline.js';
export { timelineEntrySchema, timelineQuery } from './node/timeline-protocol.js';

// Connections.

export { connectTcp, tlsOptions } from './http-client/client.js';
export { headerName, headerValue } from './http-client/headers-schema.js';
export type { AddressRefusal } from './http-client/tcp.js';
export { escapeCredentials } from './http-client/url-credentials.js';

// Files, disks and memory.

export { freeBytes } from '@tserf/core/free-bytes';
export { validEntries } from './state/format.js';
export { type FileOnDisk, KeptFiles, readFileOnDisk } from './state/kept-files.js';
export { ControlError, controlLines, requestControl } from './system/control-socket.js';
export { createDir } from './system/create-dir.js';
export { diskUsage, removeDir, withDiskTimeout } from './system/disk.js';
export { isDiskFull, withDiskFullContext } from './system/disk-full.js';
export { reserveSpace, withReservedSpace } from './system/disk-reserve.js';
export { createPublicDir, syncTree } from './system/durable.js';
export { memoryUsage } from './system/memory.js';

// Parts of the agent, for simulations in virtual time.

export { LeaseTable } from './leases/lease-table.js';
export type { StateCheckContext } from './plugins/define-handler.js';
export type { CheckedFileOptions } from './state/state-check.js';
export { StateFiles, stateWarning } from './state/state-files.js';
export { Supervisor } from './system/supervisor.js';

// Errors, timers, text, addresses and member selection.

export {
  abortable,
  addressBytes,
  after,
  byCodePoint,
  createMutex,
  decodeText,
  distanceNanoseconds,
  docsLink,
  encodingProblem,
  errorCode,
  errorText,
  expandHome,
  formatGoDuration,
  isDirRefusal,
  isMarkedScript,
  joinHostPort,
  type MemberSelector,
  memberSelector,
  Networks,
  Owners,
  type Provenance,
  parseNetwork,
  pause,
  plural,
  readAtMost,
  readJson,
  readTextFile,
  shortList,
  syncDir,
  systemErrorText,
  type TextCheck,
  TextError,
  type Timer,
  tserfVersion,
  unlessMissing,
  unsupportedText,
  within,
  withSignal,
} from '@tserf/core/internal';
export { alignedDelayMs, nextSecond } from './system/aligned-delay.js';
export { commandName } from './system/processes/run-command.js';
export { reasonOf } from './system/reason-of.js';
export { timelineRequest } from './timeline/protocol.js';
