import { isSchema, type Schema } from '../../common/schema.js';
import { badArgument, refuseUnknown, textOf } from '../arguments.js';

/** A call with one response, as returned by {@link defineCall}. */
export interface DeclaredCall<Input extends Schema = Schema, Output extends Schema = Schema> {
  readonly name: string;
  readonly input: Input;
  readonly output: Output;
}

/** A call whose response is a stream, as returned by {@link defineCall}. */
export interface DeclaredStream<Input extends Schema = Schema, Item extends Schema = Schema> {
  readonly name: string;
  readonly input: Input;
  readonly item: Item;
}

/** Stands in for a schema that was left out. Another version of the call may send a value. */
type Nothing = Schema<void, undefined>;

const nothing = { '~standard': { validate: () => ({ value: undefined }) }, isLeftOut: true };

/** It goes by shape, because the declaration may come from another copy of this package. */
export function isLeftOut(schema: Schema): boolean {
  return 'isLeftOut' in schema;
}

/**
 * Declares a request for `request` and `onRequest`, which infer their types from it. Values travel
 * as JSON, and whoever receives one validates it.
 *
 * @param declaration `input` and `output` are Standard Schemas, such as Zod's or Valibot's. Either
 *   can be left out. With `item` instead of `output`, the response is a stream for `requestStream`.
 * @throws {ClusterError} With `code` `BAD_OPTION` if the declaration is invalid.
 * @example
 * ```ts
 * const price = defineCall({ name: 'shop.price', input: z.string(), output: z.number() });
 * cluster.onRequest(price, (product) => prices.get(product) ?? 0);
 * const cents = await cluster.request('shop-1', price, 'tea');
 * ```
 */
export function defineCall<Item extends Schema, Input extends Schema = Nothing>(declaration: {
  readonly name: string;
  readonly input?: Input;
  readonly item: Item;
  readonly output?: never;
}): DeclaredStream<NoInfer<Input>, NoInfer<Item>>;
export function defineCall<
  Input extends Schema = Nothing,
  Output extends Schema = Nothing,
>(declaration: {
  readonly name: string;
  readonly input?: Input;
  readonly output?: Output;
  readonly item?: never;
}): DeclaredCall<NoInfer<Input>, NoInfer<Output>>;
export function defineCall(
  declaration: Partial<DeclaredCall & DeclaredStream>,
): DeclaredCall | DeclaredStream {
  refuseUnknown(declaration, { name: true, input: true, output: true, item: true }, 'declaration');
  const { name: given, ...schemas } = declaration;
  const name = textOf(given, 'name');
  for (const [key, schema] of Object.entries(schemas))
    if (!isSchema(schema))
      throw badArgument(`the ${key} of '${name}' must be a Standard Schema, such as Zod's`);
  const { input = nothing, output = nothing, item } = schemas;
  if (item === undefined) return Object.freeze({ name, input, output });
  if (output !== nothing) throw badArgument(`'${name}' can have an output or an item, not both`);
  return Object.freeze({ name, input, item });
}
