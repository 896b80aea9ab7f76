import * as z from 'zod';
import { handlerSchema } from '../../handlers/handler-schema.js';
import { fileSchema, isVerbatim } from './settings-schema.js';

/**
 * The configuration's JSON Schema (draft 7): editors use it to complete keys, explain them and mark mistakes. It is as
 * strict as the agent, except that verbatim settings may be a number, as in YAML.
 */
export function configJsonSchema(): object {
  const { $schema, ...schema } = z.toJSONSchema(fileSchema, {
    target: 'draft-7',
    io: 'input',
    override: ({ zodSchema, jsonSchema, path }) => {
      // The agent cuts a fraction off, as Serf does; an editor marks it as a mistake.
      if (jsonSchema.maximum === Number.MAX_SAFE_INTEGER) {
        jsonSchema.type = 'integer';
        delete jsonSchema.minimum;
        delete jsonSchema.maximum;
      }
      // The library omits the default where a value is converted.
      const about = z.globalRegistry.get(zodSchema);
      if (about !== undefined && 'default' in about) jsonSchema.default = about['default'];
      // A rule between keys, which the library cannot express.
      if ((zodSchema as unknown) === handlerSchema)
        jsonSchema.anyOf = [requiring('script', 'on'), requiring('use')];
      if (jsonSchema.type === 'string' && isVerbatim(settingPath(path))) {
        Object.assign(jsonSchema, { type: ['string', 'number', 'boolean'] });
      }
    },
  });
  return { $schema, title: 'Configuration of a tserf agent', ...schema };
}

function requiring(...keys: readonly string[]) {
  const properties = Object.fromEntries(keys.map((key) => [key, {}]));
  return { type: 'object' as const, properties, required: [...keys] };
}

/** `['properties', 'handlers', 'items', 'properties', 'where']` is `['handlers', '0', 'where']`. */
function settingPath(path: readonly (string | number)[]): string[] {
  const steps: string[] = [];
  for (let at = 0; at < path.length; at++) {
    if (path[at] === 'items') steps.push('0');
    // The name of a tag is always a text, unlike its value.
    else if (path[at] === 'propertyNames') return [];
    else steps.push(String(path[at] === 'properties' ? path[++at] : path[at]));
  }
  return steps;
}
