import { isBuiltIn, isPlugin } from '../../handlers/handler-config.js';
import { reasonOf } from '../../system/reason-of.js';
import type { AgentFlags } from './flags.js';
import { readConfig } from './resolve-config.js';

/**
 * Extends the JSON Schema of configuration files with the options of the third-party plugins that a
 * configuration uses. `problems` names those whose options are missing from it.
 *
 * @throws {ConfigError} If a file cannot be read.
 */
export async function editorSchema(
  builtIn: object,
  flags: AgentFlags,
): Promise<{ readonly schema: object; readonly problems: readonly string[] }> {
  const { loadPlugin } = await import('../../plugins/load-plugin.js');
  const { withPluginOptions } = await import('./json-schema.js');
  const plugins = new Map<string, Record<string, unknown>>();
  const problems = new Set<string>();
  for (const { runs } of (await readConfig(flags)).handlers) {
    if (!isPlugin(runs) || isBuiltIn(runs.use)) continue;
    try {
      const { definition } = await loadPlugin({
        ...runs,
        isForOtherHost: true,
        skipsOptions: true,
      });
      if (definition.options === undefined) continue;
      const { jsonSchema } = Object(definition.options['~standard']);
      if (jsonSchema === undefined) throw new Error("its schema library can't write JSON Schema");
      const libraryOptions = { unrepresentable: 'any' };
      plugins.set(runs.use, jsonSchema.input({ target: 'draft-07', libraryOptions }));
    } catch (error) {
      problems.add(`the options of '${runs.use}' are not in the schema: ${reasonOf(error)}`);
    }
  }
  return {
    schema: withPluginOptions({ ...builtIn }, Object.fromEntries(plugins)),
    problems: [...problems],
  };
}
