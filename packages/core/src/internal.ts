/**
 * The `@tserf/core/internal` entry point, with helpers shared by the other tserf packages. It can
 * change in any release.
 */

export { Calls } from './cluster/calls/calls.js';
export { withDeclarations } from './cluster/calls/declared-calls.js';
export { defineCall } from './cluster/calls/define-call.js';
export type { NamedRequests } from './cluster/calls/requests.js';
export {
  errorOfFailure,
  type Failure,
  failureOf,
  isStream,
  mappedStream,
  RequestRefusal,
  ResponseStream,
  streamOf,
} from './cluster/calls/responder.js';
export { reachesLeaving } from './cluster/calls/sent-requests.js';
export { RequestError, ResponderError } from './cluster/cluster-error.js';
export { withJson } from './cluster/cluster-events.js';
export { defaultMaxBlockedMs } from './cluster/cluster-options.js';
export { checkEventOptions, queryForEvent } from './cluster/event-targets.js';
export {
  type LostEventsNotice,
  type LostEventsOption,
  lostEventsText,
  onLostEvents,
} from './cluster/lost-events.js';
export {
  type FollowAddressOption,
  followAddress,
  type OwnAddressNotice,
} from './cluster/own-address.js';
export { joinWarning, type OwnDiscoveryOption, ownDiscovery } from './cluster/own-discovery.js';
export { Owners } from './cluster/owners.js';
export { Ownership } from './cluster/ownership.js';
export { type ForAgentsOption, forAgents, RunningQuery } from './cluster/query.js';
export { type TestHookOption, testHook } from './cluster/test-hook.js';
export { readMetadata } from './common/ec2-metadata.js';
export { errorCode, errorText, systemErrorText } from './common/error-text.js';
export { expandHome } from './common/expand-home.js';
export { isFilePath } from './common/file-path.js';
export {
  type Check,
  type Finding,
  isAtLeast,
  type Severity,
  severities,
} from './common/finding.js';
export {
  AddressError,
  type HostPort,
  isLoopback,
  joinHostPort,
  parsePort,
  splitHostPort,
  suggestHostPort,
} from './common/host-port.js';
export { firstItems, plural, shortList } from './common/list-text.js';
export {
  type MemberMismatch,
  type MemberSelector,
  memberMismatch,
  memberSelector,
  selectTargets,
} from './common/member-selector.js';
export { createMutex, type Mutex } from './common/mutex.js';
export { nearestWord } from './common/nearest-word.js';
export {
  doStep,
  isOperationError,
  numberSteps,
  OperationError,
  type OperationErrorCode,
  type OperationErrorOptions,
  type OperationOptions,
  type Step,
  throwIfAborted,
} from './common/operation.js';
export { printable } from './common/printable.js';
export { readAtMost } from './common/read-at-most.js';
export { readJson } from './common/read-json.js';
export { docsLink, publishedRelease } from './common/release.js';
export { remedyOf, textWithRemedy, withRemedy } from './common/remedy.js';
export { checkReplaceable, isDirRefusal, replaceFile } from './common/replace-file.js';
export { type RetryOptions, retry } from './common/retry.js';
export { Semaphore } from './common/semaphore.js';
export { wireEvent, wireMember } from './common/serf-records.js';
export { shellPath, shellWord } from './common/shell-word.js';
export { syncDir, syncDirSync } from './common/sync-dir.js';
export {
  decodeText,
  encodingProblem,
  isMarkedScript,
  type Provenance,
  readTextFile,
  type TextCheck,
  TextError,
} from './common/text.js';
export {
  abortable,
  after,
  isTimeout,
  pause,
  type Timer,
  timeoutReason,
  within,
  withSignal,
} from './common/timer.js';
export { unlessMissing } from './common/unless-missing.js';
export { tserfVersion, unsupportedText } from './common/version.js';
export { distanceNanoseconds } from './coordinates/distance.js';
export { KeyringFileError, readKeyringFile } from './engine/files/keyring-file.js';
export { Watchdog } from './engine/thread/watchdog.js';
export { compileCost } from './go/compile-cost.js';
export { DurationError, formatGoDuration, parseGoDuration } from './go/go-duration.js';
export { goEscape, goQuote } from './go/go-quote.js';
export { GoRegexError } from './go/go-regex-error.js';
export { privateAddresses } from './net/advertise.js';
export {
  type BindAddress,
  interfaceBindAddress,
  parseBindAddress,
  resolveBindAddress,
} from './net/bind-address.js';
export {
  defaultInterface,
  interfaceExists,
  type NetworkAddress,
  networkAddresses,
  networkInterfaces,
  sourceTowards,
} from './net/interfaces.js';
export { canonicalIp } from './net/ip.js';
export { parseJoinAddress } from './net/join-address.js';
export { Resolver } from './net/resolver.js';
export { nodeFamilies } from './prometheus/node-families.js';
export { addNodeMetrics } from './prometheus/node-page.js';
export { MetricsPage } from './prometheus/page.js';
export { searchDelayMs } from './serf/healing/seeds.js';
export type { JoinState } from './serf/join-state.js';
export { handicapOf, type Unfitness, unfitTag } from './serf/member.js';
export { tagsProblem } from './serf/options-problem.js';
export { programPrefix } from './serf/queries/query-names.js';
export { carriedEvent, onlyTserf, targetedEvent } from './serf/queries/targeted-event.js';
export {
  type Measured,
  type Metric,
  Metrics,
  type MetricTable,
  statsOf,
} from './swim/metrics.js';
export { nodeMetrics } from './swim/node-metrics.js';
export { addressBytes, addressText } from './wire/endpoint.js';
export { decodeKeyText, KeyTextError, keyRemedy } from './wire/key-text.js';
export { memberNameProblem } from './wire/member-name.js';
export { MsgpackWriter } from './wire/msgpack-writer.js';
export { type Network, Networks, parseNetwork } from './wire/networks.js';
export { byCodePoint, changeTags } from './wire/tags.js';
