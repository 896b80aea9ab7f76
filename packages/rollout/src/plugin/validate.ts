import { type Schema, z } from '@tserf/agent/plugin';

/** Describes in one line how a value differs from a schema. Undefined if it matches, or if there is no schema. */
export async function problemWith(
  schema: Schema<unknown, unknown> | undefined,
  value: unknown,
): Promise<string | undefined> {
  const result = await schema?.['~standard'].validate(value);
  const problems = result?.issues?.map(({ path = [], message }) => {
    const keys = path.map((step) => String(typeof step === 'object' ? step.key : step));
    return `${keys.join('.')} ${message}`.trim();
  });
  return problems?.join('; ').slice(0, problemLimit);
}

/** Maximum length of a problem, which must fit into an answer. */
const problemLimit = 1_000;

const unsignedSchema = z.looseObject({
  unsigned: z
    .boolean()
    .default(false)
    .describe(
      'Accepts commands without a signature, so that any member can send them. Otherwise the plugin requires the agent setting `operators`.',
    ),
});

/** A complete Standard Schema, as the agent needs it for options. */
export type OptionsSchema<Options> = Schema<unknown, Options> & {
  readonly '~standard': { readonly version: 1; readonly vendor: string };
  /** The keys of a zod object. The agent uses them to detect and correct misspelled options. */
  readonly shape: object | undefined;
};

/** Adds the option `unsigned` to the options of a plugin, whatever library their schema is from. */
export function withUnsigned<Options>(
  own: Schema<unknown, Options>,
): OptionsSchema<Options & { readonly unsigned: boolean }> {
  async function validate(value: unknown) {
    const outer = await unsignedSchema['~standard'].validate(value ?? {});
    if (outer.issues !== undefined) return outer;
    const { unsigned, ...rest } = outer.value;
    const inner = await own['~standard'].validate(rest);
    return inner.issues === undefined ? { value: { ...inner.value, unsigned } } : inner;
  }
  const { shape } = own as { readonly shape?: object };
  return {
    '~standard': { version: 1, vendor: 'tserf', validate },
    shape: shape && { ...shape, ...unsignedSchema.shape },
  };
}
