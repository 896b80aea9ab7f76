/**
 * Write commands for the tserf CLI. Start with `defineCommand` or `defineAgentCommand`, and see
 * docs/guides/writing-commands.md.
 *
 * @module
 */

export { askMembers, outputsOf } from '@tserf/client';
export type { RpcClient } from './connection/rpc-client.js';
export { commandTable, defineCommand, defineCommandGroup } from './definition/command.js';
export type {
  Command,
  CommandContext,
  CommandDefinition,
  CommandGroupDefinition,
  Outcome,
  Result,
} from './definition/command-types.js';
export {
  bool,
  choice,
  commonFlags,
  duration,
  type Flag,
  type FlagTable,
  type FlagValues,
  integer,
  list,
  pairs,
  text,
} from './definition/flags.js';
export { formatFlag, printText } from './definition/format.js';
export { formatTable } from './output/columns.js';
export type { Io } from './output/io.js';
export { type JsonValue, toJson } from './output/json.js';
export { CommandError, printLine, showText, showValue } from './output/output.js';
export type { CommandScope } from './rpc/remembered-connection.js';
export { type AgentContext, agentFlags, defineAgentCommand, withAgent } from './rpc/rpc.js';
export { findTargets, toFlag } from './rpc/targets.js';
export { type SignerContext, signerFlags } from './signing/sign-flags.js';
export {
  type AskTargetsOptions,
  askTargets,
  callSigned,
  summarizeTargets,
  type TargetResult,
} from './signing/signed-calls.js';
export { isConfirmed, yesFlag } from './terminal/confirm.js';
