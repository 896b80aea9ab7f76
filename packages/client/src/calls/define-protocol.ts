import type { Parsed, Schema, Unparsed } from '@tserf/core';
import { isSchema } from '@tserf/core/schema';

export type { Parsed, Schema, Unparsed };

/**
 * The permission that an RPC or HTTP client needs to send a request or query. Cluster members can
 * send any query; only `signed` restricts them.
 *
 * - `read`: requires `read`. The call must have no side effects and return no secrets. Its input is
 *   limited to 4 KiB. Where its reply quotes a failure of `runCommand`, only clients with `monitor`
 *   get the command's output.
 * - `plugin`: requires `plugin:NAME`.
 * - `member`: intended for other agents. A client needs the `all` permission.
 */
export type Permission = 'read' | 'plugin' | 'member';

export const permissions: readonly Permission[] = ['read', 'plugin', 'member'];

/** The declaration of one request or query. */
export interface CallSpec<Input extends Schema = Schema> {
  readonly permission: Permission;
  readonly input: Input;
  /**
   * The schema of the reply. If omitted, a request resolves to `undefined`, and a query is one-way:
   * it is sent with `tell` and gets no replies.
   */
  readonly output?: Schema;
  /**
   * Requires a command signed by an operator with the role `ACTION.RESOURCE@tserf`. Before the
   * plugin is called, the agent checks the signature, role, trust domain, targets, expiry, replay
   * and the hash of the input. It writes the outcome to the audit log.
   */
  readonly signed?: {
    /** Lowercase letters and dashes, such as `backup`. */
    readonly action: string;
    /**
     * Returns the resource that the call applies to. An empty string makes the input invalid. If
     * omitted, the required role is `ACTION@tserf`.
     */
    resource?(input: Parsed<Input>): string;
  };
}

export type CallKind = 'request' | 'query';

/** Identifies a request or query of a plugin. */
export interface CallAddress<Kind extends CallKind = CallKind> {
  readonly kind: Kind;
  readonly plugin: string;
  readonly name: string;
  /** The version of the protocol that declares the call. */
  readonly version: number;
}

/** A request from a protocol, as passed to `client.call`. */
export type DeclaredRequest = CallSpec & CallAddress<'request'>;

/** A query from a protocol, as passed to `ask` or `tell`. */
export type DeclaredQuery = CallSpec & CallAddress<'query'>;

/** A query that members reply to. Send it with `ask`. */
export type TwoWayQuery = DeclaredQuery & { readonly output: Schema };

/** A query without replies. Send it with `tell`. */
export type OneWayQuery = DeclaredQuery & { readonly output?: undefined };

/** The input type of a request or query, as the sender provides it. */
export type InputOf<Call extends CallSpec> = Unparsed<Call['input']>;

/** The output type of a request or query, after validation. */
export type OutputOf<Call extends CallSpec> = Call extends { readonly output: infer S }
  ? Parsed<S>
  : undefined;

type CallSpecs = Readonly<Record<string, CallSpec>>;

/** A plugin's requests and queries, as returned by {@link defineProtocol}. */
export interface Protocol<Requests = CallSpecs, Queries = CallSpecs> {
  readonly plugin: string;
  readonly traits: readonly string[];
  readonly requests: { readonly [N in keyof Requests]: Requests[N] & CallAddress<'request'> };
  readonly queries: { readonly [N in keyof Queries]: Queries[N] & CallAddress<'query'> };
}

/** Infers each call's input schema separately, which gives `signed.resource` its parameter type. */
type WithInputs<Inputs> = { readonly [N in keyof Inputs]: CallSpec<Inputs[N] & Schema> };

/**
 * Declares the requests and queries that a plugin handles. The plugin and its commands import the same protocol, so both sides share one schema.
 *
 * A *request* goes from an RPC client to the plugin of the agent that the client is connected to. A *query* goes from a client or a
 * plugin to the plugins of members.
 *
 * @throws {TypeError} For an invalid name, version, permission or schema.
 * @example
 * ```ts
 * import { defineProtocol } from '@tserf/client';
 * import { z } from 'zod';
 *
 * export const protocol = defineProtocol({
 *   plugin: 'backup',
 *   requests: { list: { permission: 'read', input: z.object({}), output: z.array(z.string()) } },
 *   queries: {
 *     run: {
 *       permission: 'plugin',
 *       input: z.object({ volume: z.string() }),
 *       output: z.object({ sizeBytes: z.number() }),
 *       signed: { action: 'backup', resource: (input) => input.volume },
 *     },
 *   },
 * });
 * ```
 */
export function defineProtocol<
  RequestInputs = Record<never, never>,
  QueryInputs = Record<never, never>,
  RequestOutputs = Record<never, never>,
  QueryOutputs = Record<never, never>,
>(declaration: {
  /**
   * The plugin's `name`. Like call names, it consists of up to 64 letters, digits, dots, dashes and
   * underscores.
   */
  readonly plugin: string;
  /**
   * Sender and receiver must have the same version, or the call fails with `INCOMPATIBLE`. Raise it
   * only for a change that the previous version would misread, not for a new call or a new optional
   * field. A call taken from another protocol keeps that protocol's version. Default: 1.
   */
  readonly version?: number;
  /**
   * Families of plugins that this one belongs to, such as `rollout`. Agents list them in their
   * handler records.
   */
  readonly traits?: readonly string[];
  readonly requests?: WithInputs<RequestInputs> & WithOutputs<RequestOutputs>;
  readonly queries?: WithInputs<QueryInputs> & WithOutputs<QueryOutputs>;
}): Protocol<Specs<RequestInputs, RequestOutputs>, Specs<QueryInputs, QueryOutputs>> {
  const { plugin, version = 1, traits = [], requests = {}, queries = {} } = declaration;
  for (const name of [plugin, ...traits]) checkName(name);
  if (!isVersion(version))
    throw new TypeError(`the 'version' of '${plugin}' must be a whole number from 1`);
  const protocol: Protocol = {
    plugin,
    traits,
    requests: addressed('request', plugin, version, requests),
    queries: addressed('query', plugin, version, queries),
  };
  return protocol as never;
}

type WithOutputs<Outputs> = { readonly [N in keyof Outputs]: { readonly output?: Outputs[N] } };

type Specs<Inputs, Outputs> = {
  readonly [N in keyof Inputs]: Omit<CallSpec<Inputs[N] & Schema>, 'input' | 'output'> & {
    readonly input: Inputs[N];
  } & (Outputs[N & keyof Outputs] extends Schema
      ? { readonly output: Outputs[N & keyof Outputs] }
      : unknown);
};

function addressed<Kind extends CallKind>(
  kind: Kind,
  plugin: string,
  version: number,
  specs: CallSpecs,
) {
  const entries = Object.entries(specs).map(([name, spec]) => {
    checkName(name);
    const problem = specProblem(spec);
    if (problem !== undefined) throw new TypeError(`${kind} '${name}' of '${plugin}': ${problem}`);
    return [name, { version, ...spec, kind, plugin, name }] as const;
  });
  return Object.fromEntries(entries);
}

export function isVersion(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 1;
}

/** Valid names of plugins, traits, requests and queries. */
export const callName = /^[\w.-]{1,64}$/;

function checkName(name: unknown): void {
  if (typeof name === 'string' && callName.test(name)) return;
  const expected = '1 to 64 letters, digits, dots, dashes and underscores';
  throw new TypeError(`invalid name '${String(name)}' in a protocol (expected ${expected})`);
}

/**
 * Repeats the compiler's checks at run time, for plugins written in JavaScript. A misspelled
 * `signed` key must not leave a call unprotected.
 */
function specProblem(spec: CallSpec): string | undefined {
  const { permission, input, output, signed } = spec;
  const known = ['permission', 'input', 'output', 'signed', 'kind', 'plugin', 'name', 'version'];
  const unknown = Object.keys(spec).find((key) => !known.includes(key));
  if (unknown !== undefined) return `unknown key '${unknown}'`;
  if (!permissions.includes(permission))
    return `'permission' must be one of ${permissions.join(', ')}`;
  if (!isSchema(input)) return "'input' must be a schema, such as z.object({})";
  if (output !== undefined && !isSchema(output)) return "'output' must be a schema";
  if (signed === undefined) return undefined;
  // A signed call can't be open to read-only clients: every refusal is written to the audit log, so
  // they could flood it.
  if (permission === 'read') return "a signed call cannot have the permission 'read'";
  if (typeof signed.action !== 'string' || !/^[a-z-]+$/.test(signed.action))
    return "'signed.action' must consist of lowercase letters and dashes";
  const unknownInSigned = Object.keys(signed).find((key) => key !== 'action' && key !== 'resource');
  if (unknownInSigned !== undefined) return `unknown key 'signed.${unknownInSigned}'`;
  const isValid = signed.resource === undefined || typeof signed.resource === 'function';
  return isValid ? undefined : "'signed.resource' must be a function";
}
