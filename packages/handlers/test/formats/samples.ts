import type { z } from '@tserf/agent/plugin';

const sha256 = 'ab'.repeat(32);
const key = 'k'.repeat(43);

const spec = {
  type: 'update',
  resource: 'shop',
  version: '1',
  content: { manifest: sha256 },
  to: {},
  by: 'ada',
  atMs: 1,
  plan: { canary: 1, batch: '1', maxFailures: 0 },
  rolloutKey: key,
};

/** Values to try first for a field, by its name. */
const examples: Readonly<Record<string, readonly unknown[]>> = {
  command: [JSON.stringify(spec)],
  every: ['5s'],
  timeout: ['5s'],
  max_response_time: ['5s'],
  definition: [{ run: 'node server.js' }],
  health: [{ http: 'http://127.0.0.1:8080/up' }],
};

/** Values to try for any field. Add one if a new pattern matches none of them. */
const candidates: readonly unknown[] = [
  ...['shop', '1', 'TOKEN', '/srv/shop', '644', '127.0.0.1', 'https://example.com', '5s'],
  ...[sha256, sha256.slice(0, 40), sha256.slice(0, 32), sha256.slice(0, 16), `sha256:${sha256}`],
  ...[
    key,
    `age1${'q'.repeat(58)}`,
    'AAAA',
    'tcp://127.0.0.1:80',
    '1'.repeat(60),
    1,
    0,
    200,
    true,
    false,
    null,
  ],
];

/**
 * Returns valid data for a schema. Together, the samples have every field, enum value and branch of
 * a union, and one of them has no optional field.
 *
 * @throws {Error} If no candidate is valid for some part of the schema.
 */
export function samplesOf(schema: z.ZodType, path: readonly string[]): unknown[] {
  const isValid = (value: unknown) => schema.safeParse(value).success;
  const example = examples[path.at(-1) ?? '']?.find(isValid);
  const valid = example === undefined ? proposalsFor(schema, path).filter(isValid) : [example];
  if (valid.length === 0) throw new Error(`no sample is valid for ${path.join('.')}`);
  return [...new Map(valid.map((sample) => [JSON.stringify(sample), sample])).values()];
}

function proposalsFor(schema: z.ZodType, path: readonly string[]): unknown[] {
  const { def } = (schema as unknown as z.core.$ZodTypes)._zod;
  const of = (inner: z.core.$ZodType, ...step: string[]) =>
    samplesOf(inner as z.ZodType, [...path, ...step]);
  switch (def.type) {
    case 'object': {
      const fields = Object.entries(def.shape).map(
        ([name, each]) => [name, of(each, name)] as const,
      );
      const isRequired = (name: string) => def.shape[name]?._zod.optin === undefined;
      return combined(fields, isRequired);
    }
    case 'array': {
      const entries = of(def.element);
      const lists = [[entries], entries.map((entry) => [entry]), [Array(64).fill(entries[0])]];
      return [...(lists.find((each) => schema.safeParse(each[0]).success) ?? []), []];
    }
    case 'tuple':
      return combined(
        def.items.map((item, index) => [`${index}`, of(item)]),
        () => true,
      ).map(Object.values);
    case 'record': {
      if (def.valueType._zod.def.type === 'never') return [{}];
      const values = of(def.valueType);
      const filled = of(def.keyType).map((name) => ({ [String(name)]: values[0] }));
      return [...filled, {}];
    }
    case 'union':
      return def.options.flatMap((option) => of(option));
    case 'enum':
      return Object.values(def.entries);
    case 'literal':
      return def.values;
    case 'pipe':
      return of(def.in._zod.def.type === 'transform' ? def.out : def.in);
    case 'nullable':
      return [...of(def.innerType), null];
    case 'optional':
    case 'default':
    case 'prefault':
    case 'readonly':
    case 'catch':
      return of(def.innerType);
    default:
      return candidates.filter((value) => schema.safeParse(value).success).slice(0, 1);
  }
}

/**
 * Returns enough objects to use each sample of each field once. After that, a field is left out or
 * gets its smallest sample, so the last object is minimal.
 */
function combined(
  fields: readonly (readonly [string, readonly unknown[]])[],
  isRequired: (name: string) => boolean,
): object[] {
  const sizeOf = (sample: unknown) => JSON.stringify(sample).length;
  const length = 1 + Math.max(0, ...fields.map(([, samples]) => samples.length));
  return Array.from({ length }, (_, index) =>
    Object.fromEntries(
      fields.flatMap(([name, samples]) => {
        if (index < samples.length) return [[name, samples[index]]];
        const [smallest] = samples.toSorted((one, other) => sizeOf(one) - sizeOf(other));
        return isRequired(name) ? [[name, smallest]] : [];
      }),
    ),
  );
}
