/*
 * The `@tserf/core/schema` entry point, which declared calls and the client's protocols share. It
 * imports nothing, so that a client loads no more of this package.
 */

/**
 * The subset of Standard Schema (https://standardschema.dev) that declarations use. Zod, Valibot and
 * ArkType schemas all implement it.
 */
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

/** A schema's output type, which the receiver works with. */
export type Parsed<S> = S extends Schema ? NonNullable<S['~standard']['types']>['output'] : never;

/** A schema's input type, which the sender provides. The value is sent as JSON. */
export type Unparsed<S> = S extends Schema
  ? DeepReadonly<NonNullable<S['~standard']['types']>['input']>
  : never;

type DeepReadonly<T> = T extends object ? { readonly [K in keyof T]: DeepReadonly<T[K]> } : T;

export type Verdict = { readonly value: unknown } | { readonly problem: string };

/** Limits on the number of issues in a validation error, and on its length. */
const problemLimits = { issues: 5, length: 500 };

export function isSchema(value: unknown): value is Schema {
  return typeof Object(value)['~standard']?.validate === 'function';
}

/** Returns a promise only if the schema does. It never throws or rejects. */
export function validate(schema: Schema, value: unknown): Verdict | Promise<Verdict> {
  try {
    const result = schema['~standard'].validate(value);
    return 'then' in result ? result.then(verdictOf).catch(thrownVerdict) : verdictOf(result);
  } catch (error) {
    return thrownVerdict(error);
  }
}

function verdictOf(result: Validation<unknown>): Verdict {
  if (result.issues === undefined) return { value: result.value };
  const issues = result.issues.slice(0, problemLimits.issues).map(({ path = [], message }) => {
    const keys = Array.from(path, (step) => String(typeof step === 'object' ? step.key : step));
    return keys.length === 0 ? message : `${keys.join('.')}: ${message}`;
  });
  return { problem: issues.join('; ').slice(0, problemLimits.length) };
}

/** A refinement can throw, and deeply nested input can overflow the stack. */
function thrownVerdict(error: unknown): Verdict {
  return { problem: String(error).slice(0, problemLimits.length) };
}
