import {
  askMembers,
  type CallSpec,
  type DeclaredRequest,
  type InputOf,
  type OutputOf,
  type Reply,
  type RequestOptions,
  type TwoWayQuery,
} from '@tserf/client';
import {
  bodyDigest,
  type CallAddress,
  callBody,
  parseInput,
  signedResource,
} from '@tserf/client/protocol';
import { byCodePoint } from '@tserf/core/internal';
import type { RpcClient } from '../connection/rpc-client.js';
import type { Result } from '../definition/command-types.js';
import type { FlagValues, Patterns } from '../definition/flags.js';
import { type JsonValue, toJsonKeepingKeys } from '../output/json.js';
import { countNodes } from '../output/node-groups.js';
import { showValue } from '../output/output.js';
import { findAgents, type toFlag } from '../rpc/targets.js';
import type { SignerContext } from './sign-flags.js';

/** A target's reply, or why there is none. */
export type TargetResult<Output> =
  | Reply<Output>
  | {
      readonly from: string;
      readonly status: 'error';
      /**
       * `NO_REPLY` means that the node may or may not have processed the query. `NODE_DOWN` means
       * that the query was not sent to it.
       */
      readonly code: 'NO_REPLY' | 'NODE_DOWN';
      readonly message: string;
    };

/** Options for {@link askTargets}. */
export interface AskTargetsOptions {
  /** How long to wait for replies, in milliseconds. Default: 30,000. */
  readonly timeoutMs?: number | undefined;
  /**
   * Binary data for `call.bytes`, covered by the signature. Limited to about 40 kB, including the
   * input.
   */
  readonly bytes?: Uint8Array | undefined;
}

/**
 * Sends a declared query to the members that `-to` selects, signing it first if it is declared as
 * `signed`. The command's flags must include `toFlag` and `signerFlags`.
 *
 * @returns One result per selected member, sorted by name, including members that are down or did
 *   not reply. Members that are known to have no tserf agent are left out, with a note on stderr.
 * @throws {CommandError} If no live agent is selected, or no key has the required role.
 * @throws {CallError} If the input is invalid.
 * @example
 * ```ts
 * const results = await askTargets(context, client, protocol.queries.run, { volume });
 * return summarizeTargets(results, ({ sizeBytes }) => `${sizeBytes} bytes`);
 * ```
 */
export async function askTargets<Query extends TwoWayQuery>(
  context: SignerContext & { readonly flags: FlagValues<typeof toFlag> },
  client: RpcClient,
  query: Query,
  input: InputOf<Query>,
  { timeoutMs = 30_000, bytes }: AskTargetsOptions = {},
): Promise<TargetResult<OutputOf<Query>>[]> {
  const { to } = context.flags;
  if (to === undefined)
    throw new TypeError('askTargets needs ...toFlag in the flags of the command');
  const { names, down } = await findAgents(client, to, context.io);
  const results = new Map<string, TargetResult<OutputOf<Query>>>();
  for (const from of down)
    results.set(from, { from, status: 'error', code: 'NODE_DOWN', message: 'the node is down' });

  const signedCommand = await signCall(context, client, query, { input, bytes, to });
  const { replies, silent } = await askMembers(
    names,
    (nodes) => client.ask(query, input, { nodes, timeoutMs, bytes, signedCommand }),
    // The query may have an effect, and its signature could expire while targets wait their turn.
    { tries: 1, concurrency: Number.POSITIVE_INFINITY },
  );
  for (const [from, reply] of replies) results.set(from, reply);
  for (const from of silent)
    results.set(from, {
      from,
      status: 'error',
      code: 'NO_REPLY',
      message: 'no reply in time (the node may still be working on the request)',
    });
  return [...results.values()].sort((one, other) => byCodePoint(one.from, other.from));
}

/**
 * Converts the results of {@link askTargets} into a command result, with exit code 1 unless all
 * succeeded. The JSON is an array of `{ node, status: "ok", output }` and `{ node, status: "error",
 * code, message }` objects.
 *
 * @param describe Formats an output as text. Each line is prefixed with the node's name.
 * @param jsonOf Converts an output to JSON. By default, keys are left unchanged. Pass `toJson` for
 *   snake_case, unless some keys are data.
 */
export function summarizeTargets<Output>(
  results: readonly TargetResult<Output>[],
  describe: (output: Output) => string = () => 'ok',
  jsonOf: (output: Output) => JsonValue = toJsonKeepingKeys,
): Result {
  const lines = results.flatMap((result) => {
    const text = result.status === 'ok' ? `${describe(result.output)}` : `error: ${result.message}`;
    return text
      .trimEnd()
      .split('\n')
      .map((line) => showValue(`${result.from}: ${line}`));
  });
  const records = results.map(
    (result): JsonValue =>
      result.status === 'ok'
        ? { node: result.from, status: result.status, output: jsonOf(result.output) }
        : { node: result.from, status: result.status, code: result.code, message: result.message },
  );
  const succeeded = results.filter(({ status }) => status === 'ok').length;
  return {
    text: lines.join('\n'),
    json: records,
    note: `Succeeded on ${succeeded} of ${countNodes(results.length)}`,
    exitCode: succeeded === results.length ? 0 : 1,
  };
}

/**
 * Like `client.call`, but first signs a request that is declared as `signed`. The signature is
 * valid only for this handler on the connected agent. The command's flags must include
 * `signerFlags`.
 *
 * @throws {CommandError} If no key has the required role.
 * @throws {CallError} If the input is invalid, or the plugin is missing, refuses the request or
 *   fails.
 */
export async function callSigned<Request extends DeclaredRequest>(
  context: SignerContext,
  client: RpcClient,
  request: Request,
  input: InputOf<Request>,
  options: Omit<RequestOptions, 'signedCommand'> = {},
): Promise<OutputOf<Request>> {
  const node = (await client.stats())['agent']?.['name'] ?? '';
  const to = { name: node.replace(/[\\.+*?()|[\]{}^$]/g, '\\$&') };
  const signedCommand = await signCall(context, client, request, {
    input,
    bytes: options.bytes,
    handler: options.handler,
    to,
  });
  return client.call(request, input, { ...options, signedCommand });
}

/**
 * Validates the input first, so that the user is not asked to sign something that every node would
 * reject.
 */
async function signCall(
  context: SignerContext,
  client: RpcClient,
  call: CallSpec & CallAddress,
  {
    input,
    bytes,
    handler,
    to,
  }: Pick<RequestOptions, 'bytes' | 'handler'> & { input: unknown; to: Patterns },
): Promise<string | undefined> {
  const body = callBody(call, input, { bytes });
  const parsed = await parseInput(call.input, body.json);
  if (call.signed === undefined) return undefined;
  const { signCommand } = await import('./signer.js');
  return signCommand(context, client, {
    action: call.signed.action,
    resource: signedResource(call.signed, parsed),
    to,
    inputSha256: bodyDigest({ ...call, handler }, body),
  });
}
