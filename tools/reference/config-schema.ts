import { configJsonSchema } from '../../packages/agent/src/main/config/json-schema.ts';
import { builtInPlugins } from './plugins.ts';

/** The JSON Schema of configuration files, with the options of the built-in plugins. */
export function configSchema(): object {
  return configJsonSchema(
    Object.fromEntries(builtInPlugins.map(({ specifier, options }) => [specifier, options])),
  );
}
