import { closeSync, openSync, readSync } from 'node:fs';
import {
  DurationError,
  decodeText,
  expandHome,
  parseGoDuration,
  remedyOf,
} from '@tserf/core/internal';
import { type RpcClient, type RpcTarget, tokenRemedy } from '../connection/rpc-client.js';
import { defineCommandWithSharedFlags } from '../definition/command.js';
import type {
  Command,
  CommandContext,
  Outcome,
  SharedFlagsContext,
  SharedFlagsDefinition,
} from '../definition/command-types.js';
import {
  commonFlags,
  duration,
  type FlagTable,
  type FlagValues,
  text,
} from '../definition/flags.js';
import { formatFlag } from '../definition/format.js';
import type { Io } from '../output/io.js';
import { CommandError, printFailure, printLine } from '../output/output.js';
import { isSshAddress } from '../ssh/address.js';
import { chooseCluster, chosenCluster } from './choose-cluster.js';
import { type CommandScope, connectToCluster } from './remembered-connection.js';

/** The flags of every command that talks to an agent (protocol/command-line §1.3). */
const rpcFlags = commonFlags({
  'rpc-addr': text(
    'HOST:PORT',
    "The agent's RPC address, socket path, or ssh://USER@HOST. Default: $TSERF_RPC_ADDR, else $SERF_RPC_ADDR, else /run/tserf/rpc.sock, else 127.0.0.1:7373, else the cluster of the last tserf setup.",
  ),
  'rpc-auth': text(
    'TOKEN',
    "The agent's RPC token. Default: $TSERF_RPC_AUTH, else $SERF_RPC_AUTH, else none.",
  ),
  'rpc-timeout': duration(
    'DURATION',
    'How long to wait for each reply from the agent; 0 waits indefinitely. Default: $TSERF_RPC_TIMEOUT, else 10s to connect, and no limit for a reply.',
  ),
});

/**
 * Serf's connection timeout. Replies have no timeout, because a leave or a join can take longer.
 */
const defaultTimeouts = { timeoutMs: 10_000, replyTimeoutMs: 0 } as const;

export const tokenFileLimitBytes = 64 * 1_024;

/**
 * Resolves the connection settings from the flags and the environment. A flag takes precedence even
 * if it is empty, whereas an empty variable counts as unset. `TSERF_…` takes precedence over
 * `SERF_…`, so that one shell can use tserf and Serf with separate agents.
 *
 * @throws {CommandError} If the timeout is invalid or the token file cannot be read.
 */
export function rpcTarget(flags: FlagValues<typeof rpcFlags>, env: Io['env']): RpcTarget {
  const timeoutMs = givenTimeoutMs(flags['rpc-timeout'], env['TSERF_RPC_TIMEOUT']);
  return {
    address: rpcAddress(flags['rpc-addr'], env),
    authKey: flags['rpc-auth'] ?? tokenIn(env),
    timeoutMs: timeoutMs ?? defaultTimeouts.timeoutMs,
    replyTimeoutMs: timeoutMs ?? defaultTimeouts.replyTimeoutMs,
  };
}

/** Resolves just the address, like `rpcTarget`. `flag` is the value of `-rpc-addr`. */
export function rpcAddress(flag: string | undefined, env: Io['env']): string | undefined {
  const address =
    flag ?? (env['TSERF_RPC_ADDR'] || env['SERF_RPC_ADDR'] || chosenCluster(env)?.address);
  return address && expandHome(address);
}

/**
 * Reads the token from the environment, or from a file named there. Containers receive secrets as
 * files, because anyone who can inspect a container can see its environment.
 */
function tokenIn(env: Io['env']): string {
  const token = env['TSERF_RPC_AUTH'] || env['SERF_RPC_AUTH'];
  const file = env['TSERF_RPC_AUTH_FILE'];
  if (token || !file) return token || '';
  try {
    return decodeText(readToken(expandHome(file))).trim();
  } catch (error) {
    throw new CommandError(`$TSERF_RPC_AUTH_FILE: ${(error as Error).message}`);
  }
}

/** The path may also name a pipe or a device. */
function readToken(path: string): Uint8Array {
  const bytes = Buffer.alloc(tokenFileLimitBytes + 1);
  const fd = openSync(path, 'r');
  try {
    for (let size = 0; size < bytes.length;) {
      const count = readSync(fd, bytes.subarray(size));
      if (count === 0) return bytes.subarray(0, size);
      size += count;
    }
    throw new RangeError(`${path} is larger than ${tokenFileLimitBytes / 1_024} KiB`);
  } finally {
    closeSync(fd);
  }
}

function givenTimeoutMs(flag: number | undefined, variable = ''): number | undefined {
  let timeoutMs = flag;
  try {
    if (flag === undefined && variable !== '') timeoutMs = parseGoDuration(variable);
  } catch (error) {
    if (!(error instanceof DurationError)) throw error;
    throw new CommandError(`$TSERF_RPC_TIMEOUT: ${error.message} (example: 10s)`);
  }
  if (timeoutMs !== undefined && timeoutMs < 0)
    throw new CommandError('the RPC timeout cannot be negative');
  return timeoutMs;
}

const sshPermissionRemedy =
  'On the server, add your user to the tserf group (sudo usermod --append --groups tserf USER), or provide a token with this permission in $TSERF_RPC_AUTH.';

const RPC_ERRORS: ReadonlySet<string> = new Set([
  'CallError',
  'CommandError',
  'GoRegexError',
  'KeyError',
  'OperationError',
  'RpcError',
  'TserfError',
]);

/** Returns the message of an expected error. Any other error is a bug and is rethrown. */
export function failureText(error: unknown): string {
  // Compared by name, because this file does not load the client's classes.
  if (error instanceof Error && RPC_ERRORS.has(error.name)) return error.message;
  throw error;
}

/**
 * Connects to the agent, calls `use`, and closes the connection. If connecting or `use` fails with
 * an expected error, prints the error and returns exit code 1.
 *
 * @param failure The prefix for errors from `use`, such as `Error backing up`.
 * @param options `scope` is as in {@link defineAgentCommand}.
 */
export async function withAgent<T extends Outcome>(
  context: Pick<CommandContext<typeof rpcFlags>, 'flags' | 'io' | 'connect' | 'isSerfCommand'>,
  failure: string,
  use: (client: RpcClient) => Promise<T>,
  { scope = 'node' }: { readonly scope?: CommandScope | undefined } = {},
): Promise<T | number> {
  const { flags, io, connect } = context;
  const cluster = await chooseCluster(rpcTarget(flags, io.env), io.env, connect);
  const target = rpcTarget(flags, io.env);
  const fail = (prefix: string, error: unknown) => {
    const reason = failureText(error);
    const code = printFailure(context, prefix, reason);
    const isDenied = /^(Authentication required|Permission denied: )/.test(reason);
    const remedy = isDenied ? tokenRemedy : remedyOf(error);
    // Scripts expect Serf's exact output, so only a terminal gets a remedy for an error that Serf has.
    const showsRemedy = io.stderr.isTTY === true || (error as Error).name === 'OperationError';
    if (isDenied && isSshAddress(target.address)) printLine(io.stderr, sshPermissionRemedy);
    else if (showsRemedy && remedy !== undefined) printLine(io.stderr, remedy);
    return code;
  };

  let client: RpcClient;
  try {
    client = await (cluster === undefined
      ? connect(target)
      : connectToCluster(cluster, scope, { target, io, connect }));
  } catch (error) {
    return fail('Error connecting to Serf agent', error);
  }
  try {
    return await use(client);
  } catch (error) {
    return fail(failure, error);
  } finally {
    await client.close();
  }
}

/** `-format` and the `-rpc-…` flags, for a command that calls `withAgent` itself. */
export const agentFlags = { ...formatFlag, ...rpcFlags } satisfies FlagTable;

/** The context passed to a command defined with {@link defineAgentCommand}. */
export type AgentContext<T extends FlagTable = FlagTable> = SharedFlagsContext<
  T,
  typeof agentFlags
>;

interface AgentDefinition<T extends FlagTable>
  extends SharedFlagsDefinition<T, typeof agentFlags, RpcClient> {
  /** Printed before the reason when `run` fails, such as `Error backing up`. */
  readonly failure: string;
  /**
   * With `cluster`, the command uses another remembered server if the usual one is unreachable.
   * Default: `node`, for a command whose effect or output depends on the agent that it connects to.
   */
  readonly scope?: CommandScope;
}

/**
 * Defines a command that talks to an agent. It accepts `-format` and the `-rpc-…` flags in addition
 * to its own. `run` receives a connected client, which is closed afterward. A `CommandError` or a
 * client error is printed with the `failure` prefix, and the exit code is 1.
 *
 * @example
 * ```ts
 * export const command = defineAgentCommand({
 *   usage: 'count [options]',
 *   description: 'Counts the members.',
 *   failure: 'Error counting members',
 *   scope: 'cluster',
 *   async run(_context, client) {
 *     const { length } = await client.members();
 *     return { text: `${length} members`, json: { member_count: length } };
 *   },
 * });
 * ```
 */
export function defineAgentCommand<const T extends FlagTable>(
  definition: AgentDefinition<T>,
): Command {
  return defineCommandWithSharedFlags(definition, agentFlags, (context) =>
    withAgent(context, definition.failure, (client) => definition.run(context, client), {
      scope: definition.scope,
    }),
  );
}
