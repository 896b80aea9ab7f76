export {
  commandTable,
  defineCommand,
  defineCommandGroup,
  defineSharingCommand,
} from './definition/command.js';
export type {
  ArgumentKind,
  Command,
  CommandContext,
  CommandDefinition,
  CommandEntry,
  CommandGroupDefinition,
  CommandText,
  CommandWorld,
  Outcome,
  Result,
  SharingDefinition,
} from './definition/command-types.js';
export type { Flag } from './definition/flags.js';
export {
  bool,
  choice,
  duration,
  type FlagTable,
  type FlagValues,
  integer,
  list,
  type Patterns,
  pairs,
  text,
} from './definition/flags.js';
export { didYouMean, formatCommandList } from './definition/help.js';
export { isConfirmed, yesFlag } from './operations/confirm.js';
export {
  checksResult,
  exitCodeOf,
  failOnFlag,
  findingTable,
  foundSomething,
} from './operations/findings.js';
export {
  loadTools,
  progressFlag,
  readGivenFile,
  runOperation,
  stepJson,
  stepPrinter,
} from './operations/operation.js';
export {
  alignColumns,
  formatColumns,
  formatTable,
  trimSpace,
  type Value,
} from './output/columns.js';
export { type Io, onEndSignal, type TextSink } from './output/io.js';
export { formatJson, formatJsonLine, goText, type JsonValue, toJson } from './output/json.js';
export { formatMembersText, formatTags } from './output/members-text.js';
export { groupNodes } from './output/node-groups.js';
export { sortedByName, sortedEntries } from './output/order.js';
export {
  CommandError,
  type FormatContext,
  formatFlag,
  printFailure,
  printLine,
  printResult,
  printText,
  showText,
  showValue,
} from './output/output.js';
export { isoTime, showDuration } from './output/time.js';
export { type AskNode, nodeAsker } from './rpc/ask-node.js';
export { askPlugin, readAnswer, readLike } from './rpc/plugin-answer.js';
export { eachUpdate } from './rpc/query-updates.js';
export {
  type AgentContext,
  agentFlags,
  defineAgentCommand,
  failureText,
  rpcTarget,
  withAgent,
} from './rpc/rpc.js';
export {
  type Connect,
  connectToAgent,
  defaultPort,
  type RecordSource,
  type RpcClient,
} from './rpc/rpc-client.js';
export { findReceivers, toFlag } from './rpc/targets.js';
export { configFolder, serviceFolder } from './signing/config-dir.js';
export { findIdentities } from './signing/identities.js';
export { askAllOperators, type NodeReport } from './signing/operator-reports.js';
export { isSigned, type SignerContext, signerFlags, signFlags } from './signing/sign-flags.js';
export {
  findSigner,
  NoKeyError,
  signCommand,
  signPayload,
  trustWarnings,
  type Unsigned,
} from './signing/signer.js';
export { alignCells, type Cell, joinCells } from './terminal/cells.js';
export { choosePaint, noColours, type Paint, paintStatus } from './terminal/paint.js';
export { openScreen, type Screen, type ScreenSize } from './terminal/screen.js';
export { type View, watch } from './terminal/watch.js';
