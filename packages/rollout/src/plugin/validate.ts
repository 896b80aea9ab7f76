import type { Schema } from '@tserf/agent/experimental';
import { z } from '@tserf/agent/plugin';

/**
 * Validates a value and describes any issues in one line. Resolves to undefined if it is valid or
 * there is no schema.
 */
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

/** Maximum length of the description, which must fit in a reply. */
const problemLimit = 1_000;

const unsignedSchema = z.looseObject({
  unsigned: z
    .boolean()
    .default(false)
    .describe(
      'Accepts unsigned commands, which lets any member send them. If `false`, the agent must have the `operators` setting.',
    ),
});

/** A complete Standard Schema, which the agent requires for options. */
export type OptionsSchema<Options> = Schema<unknown, Options> & {
  readonly '~standard': { readonly version: 1; readonly vendor: string };
  /** The keys of a zod object. The agent uses them to detect and correct misspelled options. */
  readonly shape: object | undefined;
};

/** Adds the `unsigned` option to a plugin's options schema, regardless of the schema library. */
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
