// `@tserf/command`: write commands for the tserf CLI. See docs/guides/writing-commands.md.
export { askMembers, outputsOf } from '@tserf/client';
export {
  type Connect,
  connectToAgent,
  defaultPort,
  openAgentStream,
  type RecordSource,
  type RpcClient,
  type RpcTarget,
} from './connection/rpc-client.js';
export {
  commandTable,
  defineCommand,
  defineCommandGroup,
  defineCommandWithSharedFlags,
} from './definition/command.js';
export type {
  ArgumentKind,
  Command,
  CommandContext,
  CommandDefinition,
  CommandEntry,
  CommandEnvironment,
  CommandGroupDefinition,
  CommandText,
  Outcome,
  Result,
  SharedFlagsDefinition,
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
export { type FormatContext, formatFlag, printResult, printText } from './definition/format.js';
export { didYouMean, formatCommandRows, isHelpFlag } from './definition/help.js';
export { showBytes, showCount } from './output/amounts.js';
export {
  alignColumns,
  formatTable,
  type Value,
} from './output/columns.js';
export { fitTable, wrapWords } from './output/fit-table.js';
export { type Io, onStopSignal, type Signal, type TextSink } from './output/io.js';
export { formatJson, formatJsonLine, type JsonValue, toJson } from './output/json.js';
export { countNodes, groupNodes } from './output/node-groups.js';
export { sortedByName, sortedEntries } from './output/order.js';
export {
  CommandError,
  printFailure,
  printLine,
  showText,
  showValue,
} from './output/output.js';
export { formatTags } from './output/tags.js';
export { isoTime, showDuration } from './output/time.js';
export { type AskMember, memberAsker } from './rpc/ask-member.js';
export { chooseCluster, hasLocalAgent } from './rpc/choose-cluster.js';
export {
  type AgentContext,
  agentFlags,
  defineAgentCommand,
  failureText,
  rpcTarget,
  withAgent,
} from './rpc/rpc.js';
export { findTargets, toFlag } from './rpc/targets.js';
export { namedTrustDomain, type SignerContext, signerFlags } from './signing/sign-flags.js';
export {
  type AskTargetsOptions,
  askTargets,
  callSigned,
  summarizeTargets,
  type TargetResult,
} from './signing/signed-calls.js';
export { isConfirmed, yesFlag } from './terminal/confirm.js';
