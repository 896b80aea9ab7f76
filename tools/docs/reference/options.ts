import { duration, z } from '@tserf/agent/plugin';
import { code, splitDefault, table } from './markdown.ts';

export type JsonSchema = z.core.JSONSchema.JSONSchema;

const durationPattern = z.toJSONSchema(duration(), { io: 'input' }).pattern;

/** Returns the JSON Schema (draft 7) for the values that a zod schema accepts. */
export function inputSchemaOf(schema: z.ZodType): JsonSchema {
  const { $schema: _, ...json } = z.toJSONSchema(schema, {
    target: 'draft-7',
    io: 'input',
    override({ zodSchema, jsonSchema }) {
      // zod omits the default of a value that is transformed.
      if (zodSchema instanceof z.ZodDefault) jsonSchema.default = zodSchema.def.defaultValue;
      if (jsonSchema.minimum === Number.MIN_SAFE_INTEGER) delete jsonSchema.minimum;
      if (jsonSchema.maximum === Number.MAX_SAFE_INTEGER) delete jsonSchema.maximum;
      // Drop zod's nonstandard formats, such as `starts_with`. They always come with an equivalent
      // pattern.
      if (jsonSchema.pattern !== undefined) delete jsonSchema.format;
    },
  });
  return json;
}

/**
 * Renders a table of all options of an object, including nested ones. Health checks link to their
 * own section instead.
 *
 * @throws {Error} If an option has no description.
 */
export function optionTable(schema: JsonSchema): string {
  return table(['Option', 'Type', 'Default', 'Description'], [...optionRows(schema, '')]);
}

function* optionRows(parent: JsonSchema, prefix: string): Generator<readonly string[]> {
  for (const [key, option] of Object.entries(parent.properties ?? {})) {
    const path = prefix + key;
    if (!isSchema(option) || option.description === undefined)
      throw new Error(`the option ${path} needs a description: add .describe() to its schema`);
    const { description, fallback } = splitDefault(option.description);
    const absent = parent.required?.includes(key) ? 'required' : defaultOf(option);
    yield [code(path), typeOf(option), fallback || absent, description];

    const nested = [
      [option, '.'],
      [option.items, '[].'],
      [option.additionalProperties, '.NAME.'],
    ] as const;
    for (const [child, separator] of nested)
      if (isSchema(child) && !isCheck(child))
        for (const form of child.anyOf ?? [child]) yield* optionRows(form, path + separator);
  }
}

function typeOf(schema: JsonSchema): string {
  const { type, anyOf, items, additionalProperties: values } = schema;
  if (isCheck(schema)) return '[check](#health-checks)';
  if (schema.pattern === durationPattern) return 'duration';
  if (schema.enum) return schema.enum.map((value) => code(String(value))).join(', ');
  if (anyOf) return [...new Set(anyOf.map(typeOf))].join(' or ');
  if (isSchema(items)) return containerOf('list', items);
  if (isSchema(values)) return containerOf('map', values);
  if (schema.format === 'uri') return 'URL';
  return [type ?? 'any'].flat().join(' or ') + rangeOf(schema);
}

/**
 * Names a container type. If its elements can have several types, they are left for the description
 * to explain.
 */
function containerOf(container: string, element: JsonSchema): string {
  const type = typeOf(element);
  if (type.includes(' or ')) return container;
  return `${container} of ${type.replace(/\w+/, '$&s')}`;
}

function rangeOf({ minimum, maximum }: JsonSchema): string {
  if (minimum === undefined) return '';
  return maximum === undefined ? ` (at least ${minimum})` : ` (${minimum} to ${maximum})`;
}

function defaultOf({ default: value }: JsonSchema): string {
  const text = typeof value === 'string' ? value : JSON.stringify(value);
  return [undefined, '{}', '[]'].includes(text) ? '' : code(text);
}

function isCheck({ title }: JsonSchema): boolean {
  return title === 'check';
}

function isSchema(value: unknown): value is JsonSchema {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
