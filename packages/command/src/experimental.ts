/**
 * What the built-in commands use in addition to `@tserf/command`. Any command can import it, but it
 * may change in any minor release.
 *
 * @experimental
 * @module
 */

export {
  type Connect,
  connectToAgent,
  defaultPort,
  openAgentStream,
  type RecordSource,
  type RpcTarget,
} from './connection/rpc-client.js';
export { defineCommandWithSharedFlags } from './definition/command.js';
export type {
  ArgumentKind,
  CommandEntry,
  CommandEnvironment,
  CommandText,
  SharedFlagsDefinition,
} from './definition/command-types.js';
export type { Patterns } from './definition/flags.js';
export { type FormatContext, printResult } from './definition/format.js';
export { didYouMean, formatCommandRows, isHelpFlag } from './definition/help.js';
export { showBytes, showCount } from './output/amounts.js';
export { alignColumns, type Value } from './output/columns.js';
export { fitTable, wrapWords } from './output/fit-table.js';
export { onStopSignal, type TextSink } from './output/io.js';
export { formatJson, formatJsonLine } from './output/json.js';
export { countNodes, groupNodes } from './output/node-groups.js';
export { sortedByName, sortedEntries } from './output/order.js';
export { printFailure } from './output/output.js';
export { formatTags } from './output/tags.js';
export { isoTime, showDuration, showLocalTime } from './output/time.js';
export { memberAsker } from './rpc/ask-member.js';
export { chooseCluster, hasLocalAgent } from './rpc/choose-cluster.js';
export { failureText, rpcTarget } from './rpc/rpc.js';
export { findAgents } from './rpc/targets.js';
export { namedTrustDomain } from './signing/sign-flags.js';
export { askHidden } from './terminal/ask-hidden.js';
