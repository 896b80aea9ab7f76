import { existsSync, readdirSync } from 'node:fs';
import { checkSchema } from '@tserf/agent/experimental';
import { z } from '@tserf/agent/plugin';
import { code, paragraphs, type Sections } from './markdown.ts';
import { inputSchemaOf, optionTable } from './options.ts';

const sourceDir = 'packages/handlers/src';

/** The plugins of `@tserf/handlers`, each with the JSON Schema of the options that it validates. */
export const builtInPlugins = await Promise.all(
  readdirSync(sourceDir)
    .filter((name) => existsSync(`${sourceDir}/${name}/index.ts`))
    .sort()
    .map(async (name) => {
      const specifier = `@tserf/handlers/${name}`;
      const { default: plugin } = await import(specifier);
      // Rollout plugins wrap their zod object, but expose its shape.
      return { name, specifier, options: inputSchemaOf(z.strictObject(plugin.options.shape)) };
    }),
);

export function pluginSections(): Sections {
  const plugins = builtInPlugins.flatMap(({ name, specifier, options }) => [
    `## ${name}`,
    `Options for ${code(`use: "${specifier}"`)}. The [${name} page](../plugins/${name}.md) explains how the plugin works.`,
    optionTable(options),
  ]);
  return { plugins: paragraphs(...plugins), checks: optionTable(inputSchemaOf(checkSchema)) };
}
