/** The part of a Standard Schema (https://standardschema.dev) that protocols use. Zod, Valibot and ArkType schemas all fit. */
export interface Schema<Input = unknown, Output = Input> {
  readonly '~standard': {
    readonly validate: (value: unknown) => Validation<Output> | Promise<Validation<Output>>;
    readonly types?: { readonly input: Input; readonly output: Output } | undefined;
  };
}

type Validation<Output> =
  | { readonly value: Output; readonly issues?: undefined }
  | { readonly issues: readonly SchemaIssue[] };

interface SchemaIssue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** What a schema returns: the value that the receiving side works with. */
export type Parsed<S> = S extends Schema ? NonNullable<S['~standard']['types']>['output'] : never;

/** What a schema accepts: the value that the sending side provides. It travels as JSON. */
export type Unparsed<S> = S extends Schema
  ? DeepReadonly<NonNullable<S['~standard']['types']>['input']>
  : never;

type DeepReadonly<T> = T extends object ? { readonly [K in keyof T]: DeepReadonly<T[K]> } : T;

/**
 * What an RPC or HTTP client needs in order to send a request or query. Members of the cluster can send any query; only `signed` restricts
 * them.
 *
 * - `read`: the permission `read`. The call must change nothing and return no secret. Its input is limited to 4 KiB.
 * - `plugin`: the permission `plugin:NAME`.
 * - `member`: meant for other agents. A client needs the permission `all`.
 */
export type Permission = 'read' | 'plugin' | 'member';

export const permissions: readonly Permission[] = ['read', 'plugin', 'member'];

/** One request or query, as its plugin declares it. */
export interface CallSpec<Input extends Schema = Schema> {
  readonly permission: Permission;
  readonly input: Input;
  /** Without it, a request resolves to `undefined`, and a query is one-way: send it with `tell`, and nobody replies. */
  readonly output?: Schema;
  /**
   * Requires a command signed by an operator with the role `ACTION.RESOURCE@tserf`. Before the plugin is called, the agent checks the
   * signature, role, trust domain, targets, expiry, replay and the hash of the input. It writes the outcome to the audit log.
   */
  readonly signed?: {
    /** Lowercase letters and dashes, such as `backup`. */
    readonly action: string;
    /** What the call applies to. An empty result makes the input invalid. Without it, the role is `ACTION@tserf`. */
    resource?(input: Parsed<Input>): string;
  };
}

export type CallKind = 'request' | 'query';

/** Identifies a request or query of a plugin. */
export interface CallAddress<Kind extends CallKind = CallKind> {
  readonly kind: Kind;
  readonly plugin: string;
  readonly name: string;
}

/** A request of a protocol, for `client.call`. */
export type DeclaredRequest = CallSpec & CallAddress<'request'>;

/** A query of a protocol, for `ask` or `tell`. */
export type DeclaredQuery = CallSpec & CallAddress<'query'>;

/** A query that members reply to, for `ask`. */
export type TwoWayQuery = DeclaredQuery & { readonly output: Schema };

/** A query without replies, for `tell`. */
export type OneWayQuery = DeclaredQuery & { readonly output?: undefined };

/** What the sender of a request or query provides. */
export type InputOf<Call extends CallSpec> = Unparsed<Call['input']>;

/** What the sender of a request or query gets back, after validation. */
export type OutputOf<Call extends CallSpec> = Call extends { readonly output: infer S }
  ? Parsed<S>
  : undefined;

type CallSpecs = Readonly<Record<string, CallSpec>>;

/** The requests and queries of a plugin. `defineProtocol` creates it. */
export interface Protocol<Requests = CallSpecs, Queries = CallSpecs> {
  readonly plugin: string;
  readonly traits: readonly string[];
  readonly requests: { readonly [N in keyof Requests]: Requests[N] & CallAddress<'request'> };
  readonly queries: { readonly [N in keyof Queries]: Queries[N] & CallAddress<'query'> };
}

/** Infers the input schema of each call on its own, which gives `signed.resource` its parameter type. */
type WithInputs<Inputs> = { readonly [N in keyof Inputs]: CallSpec<Inputs[N] & Schema> };

/**
 * Declares what a plugin can be asked. The plugin and its commands import the same protocol, so both sides share one schema.
 *
 * A *request* goes from an RPC client to the plugin of the agent that the client is connected to. A *query* goes from a client or a
 * plugin to the plugins of members.
 *
 * @throws {TypeError} For an invalid name, permission or schema.
 * @example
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
 */
export function defineProtocol<
  RequestInputs = Record<never, never>,
  QueryInputs = Record<never, never>,
  RequestOutputs = Record<never, never>,
  QueryOutputs = Record<never, never>,
>(declaration: {
  /** The `name` of the plugin: up to 64 letters, digits, dots, dashes and underscores, like the names of its calls. */
  readonly plugin: string;
  /** Families of plugins that this one belongs to, such as `rollout`. Agents list them in their handler records. */
  readonly traits?: readonly string[];
  readonly requests?: WithInputs<RequestInputs> & WithOutputs<RequestOutputs>;
  readonly queries?: WithInputs<QueryInputs> & WithOutputs<QueryOutputs>;
}): Protocol<Specs<RequestInputs, RequestOutputs>, Specs<QueryInputs, QueryOutputs>> {
  const { plugin, traits = [], requests = {}, queries = {} } = declaration;
  for (const name of [plugin, ...traits]) checkName(name);
  const protocol: Protocol = {
    plugin,
    traits,
    requests: addressed('request', plugin, requests),
    queries: addressed('query', plugin, queries),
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

function addressed<Kind extends CallKind>(kind: Kind, plugin: string, specs: CallSpecs) {
  const entries = Object.entries(specs).map(([name, spec]) => {
    checkName(name);
    const problem = specProblem(spec);
    if (problem !== undefined) throw new TypeError(`${kind} '${name}' of '${plugin}': ${problem}`);
    return [name, { ...spec, kind, plugin, name }] as const;
  });
  return Object.fromEntries(entries);
}

/** What the name of a plugin, trait, request or query may look like. */
export const callName = /^[\w.-]{1,64}$/;

function checkName(name: unknown): void {
  if (typeof name === 'string' && callName.test(name)) return;
  const expected = '1 to 64 letters, digits, dots, dashes and underscores';
  throw new TypeError(`invalid name '${String(name)}' in a protocol (expected ${expected})`);
}

/** Checks for JavaScript what the compiler checks for TypeScript. A misspelled `signed` must not leave a call unprotected. */
function specProblem(spec: CallSpec): string | undefined {
  const { permission, input, output, signed } = spec;
  const known = ['permission', 'input', 'output', 'signed', 'kind', 'plugin', 'name'];
  const unknown = Object.keys(spec).find((key) => !known.includes(key));
  if (unknown !== undefined) return `unknown key '${unknown}'`;
  if (!permissions.includes(permission))
    return `'permission' must be one of ${permissions.join(', ')}`;
  if (!isSchema(input)) return "'input' must be a schema, such as z.object({})";
  if (output !== undefined && !isSchema(output)) return "'output' must be a schema";
  if (signed === undefined) return undefined;
  // Every refusal is written to the audit log, which a read-only client must not be able to fill.
  if (permission === 'read') return "a signed call cannot have the permission 'read'";
  if (typeof signed.action !== 'string' || !/^[a-z-]+$/.test(signed.action))
    return "'signed.action' must consist of lowercase letters and dashes";
  const unknownInSigned = Object.keys(signed).find((key) => key !== 'action' && key !== 'resource');
  if (unknownInSigned !== undefined) return `unknown key 'signed.${unknownInSigned}'`;
  const isValid = signed.resource === undefined || typeof signed.resource === 'function';
  return isValid ? undefined : "'signed.resource' must be a function";
}

function isSchema(value: Schema | undefined): boolean {
  return typeof value?.['~standard']?.validate === 'function';
}
