import * as z from 'zod';
import { referencePattern } from '../../config/references.js';
import { handlerSchema } from '../../handlers/handler-schema.js';
import { fileSchema, isVerbatim } from './settings-schema.js';

type JsonSchema = z.core.JSONSchema.JSONSchema;

/** The JSON Schemas of plugin options, by the value of `use`. */
type PluginSchemas = Readonly<Record<string, JsonSchema>>;

/**
 * Returns the JSON Schema (draft 7) for configuration files, which editors use for completion,
 * documentation and validation. It is as strict as the agent, except that verbatim settings may be
 * numbers, as in YAML.
 */
export function configJsonSchema(plugins: PluginSchemas = {}): object {
  const { $schema, ...schema } = z.toJSONSchema(fileSchema, {
    target: 'draft-7',
    io: 'input',
    override: ({ zodSchema, jsonSchema, path }) => {
      // The agent truncates fractions as Serf does, but editors should flag them.
      if (jsonSchema.maximum === Number.MAX_SAFE_INTEGER) {
        jsonSchema.type = 'integer';
        delete jsonSchema.minimum;
        delete jsonSchema.maximum;
      }
      // Restore the default, which zod omits for transformed values.
      const about = z.globalRegistry.get(zodSchema);
      if (about !== undefined && 'default' in about) jsonSchema.default = about['default'];
      // Add a cross-key constraint that the library cannot express.
      if ((zodSchema as unknown) === handlerSchema) {
        const scripts = ['on', 'every', 'cron'].map((trigger) => requiring('script', trigger));
        jsonSchema.anyOf = [...scripts, requiring('use')];
        addPlugins(jsonSchema, plugins);
      }
      if (jsonSchema.type === 'string' && isVerbatim(settingPath(path))) {
        Object.assign(jsonSchema, { type: ['string', 'number', 'boolean'] });
      }
    },
  });
  return {
    $schema,
    title: 'Configuration of a tserf agent',
    ...acceptingReferences(schema),
    definitions: { reference: referenceSchema },
  };
}

const referenceSchema = {
  description: `The value of an environment variable, \${env:NAME}, or the content of a file, \${file:PATH}.`,
  type: 'string',
  pattern: referencePattern.source,
};

/** The keywords by which a schema can reject a string that is a reference. */
const stringLimits = ['pattern', 'format', 'enum', 'const', 'minLength', 'maxLength'];

/** Lets every string value be a reference. Keys cannot be one, and conditions stay as they are. */
function acceptingReferences(schema: JsonSchema): JsonSchema {
  const entries = Object.entries(schema).map(([keyword, value]): [string, unknown] => {
    if (typeof value !== 'object' || value === null) return [keyword, value];
    if (['items', 'additionalProperties', 'then', 'anyOf', 'allOf'].includes(keyword))
      return [
        keyword,
        Array.isArray(value)
          ? value.map(acceptingReferences)
          : acceptingReferences(value as JsonSchema),
      ];
    if (keyword !== 'properties') return [keyword, value];
    const properties = Object.entries(value).map(([key, each]) => [key, acceptingReferences(each)]);
    return [keyword, Object.fromEntries(properties)];
  });
  const limits = entries.filter(([keyword]) => stringLimits.includes(keyword));
  const { type = [] } = schema;
  if (limits.length === 0 || ![type].flat().includes('string')) return Object.fromEntries(entries);
  return {
    ...Object.fromEntries(entries.filter((entry) => !limits.includes(entry))),
    anyOf: [{ type, ...Object.fromEntries(limits) }, { $ref: '#/definitions/reference' }],
  };
}

/** Suggests the plugins as values of `use`, and makes `use` select the schema of `with`. */
function addPlugins(handler: JsonSchema, plugins: PluginSchemas): void {
  const specifiers = Object.keys(plugins);
  if (specifiers.length === 0) return;
  Object.assign(handler.properties?.['use'] ?? {}, { examples: specifiers });
  handler.allOf = Object.entries(plugins).map(([use, options]) => conditionFor(use, options));
}

function conditionFor(use: string, { required: _, ...options }: JsonSchema): JsonSchema {
  return {
    if: { properties: { use: { const: use } }, required: ['use'] },
    // No option is required, because the options of one plugin may be spread over several files.
    // biome-ignore lint/suspicious/noThenProperty: a JSON Schema keyword
    then: { properties: { with: options } },
  };
}

/** Adds the options of further plugins to a result of `configJsonSchema` that has some. */
export function withPluginOptions(schema: JsonSchema, plugins: PluginSchemas): JsonSchema {
  const extended = structuredClone(schema);
  const { allOf } = Object(extended.properties?.['handlers']).items as { allOf: JsonSchema[] };
  for (const [use, { $schema: _, ...options }] of Object.entries(plugins)) {
    // The references within a plugin's schema, as in a recursive one, must stay within it.
    const own: JsonSchema = JSON.stringify(options).includes('"$ref"')
      ? {
          ...options,
          $id: `urn:tserf:plugin:${allOf.length}`,
          definitions: { ...Object(options['definitions']), reference: referenceSchema },
        }
      : options;
    allOf.push(acceptingReferences(conditionFor(use, own)));
  }
  return extended;
}

function requiring(...keys: readonly string[]) {
  const properties = Object.fromEntries(keys.map((key) => [key, {}]));
  return { type: 'object' as const, properties, required: [...keys] };
}

/**
 * Converts a schema path such as `['properties', 'handlers', 'items', 'properties', 'where']` to
 * `['handlers', '0', 'where']`.
 */
function settingPath(path: readonly (string | number)[]): string[] {
  const steps: string[] = [];
  for (let at = 0; at < path.length; at++) {
    if (path[at] === 'items') steps.push('0');
    // Only tag values are verbatim. Tag names are always strings.
    else if (path[at] === 'propertyNames') return [];
    else steps.push(String(path[at] === 'properties' ? path[++at] : path[at]));
  }
  return steps;
}
