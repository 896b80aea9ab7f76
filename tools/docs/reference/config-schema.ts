import { configJsonSchema } from '../../../packages/agent/src/main/config/json-schema.ts';
import { builtInPlugins } from './plugins.ts';

/**
 * Builds the JSON Schema for configuration files, including the options of the built-in plugins.
 */
export function configSchema(): object {
  return configJsonSchema(
    Object.fromEntries(builtInPlugins.map(({ specifier, options }) => [specifier, options])),
  );
}
