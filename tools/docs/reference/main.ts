// Generates the reference documentation and the JSON Schema from the sources.
// Usage: npm run docs:reference [-- --check]     With --check, it writes nothing and fails if a file is out of date.
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { commandIndex, commandPages, commonFlagTable } from './commands.ts';
import { configSchema } from './config-schema.ts';
import { entryPointSections } from './entry-points.ts';
import { errorSections } from './error-codes.ts';
import { inputSections } from './inputs.ts';
import { librarySections } from './library.ts';
import { fillSections, type Sections } from './markdown.ts';
import { metricSections } from './metrics.ts';
import { pluginSections } from './plugins.ts';
import { routeSections } from './routes.ts';
import { settingSections } from './settings.ts';

const cliDir = 'docs/reference/cli';

const files = new Map([
  ...(await commandPages()).map(({ name, text }) => [`${cliDir}/${name}.md`, text] as const),
  filled(`${cliDir}/README.md`, {
    commands: commandIndex(),
    'common flags': await commonFlagTable(),
  }),
  filled('docs/reference/configuration.md', settingSections()),
  filled('docs/reference/plugin-options.md', pluginSections()),
  filled('docs/reference/http.md', routeSections()),
  filled('docs/reference/metrics.md', metricSections()),
  filled('docs/reference/library.md', librarySections()),
  filled('docs/reference/files.md', inputSections()),
  filled('docs/reference/errors.md', errorSections()),
  filled('docs/reference/stability.md', entryPointSections()),
  ['packages/cli/tserf.schema.json', `${JSON.stringify(configSchema(), undefined, 2)}\n`],
]);

const changed = [...files].filter(
  ([path, text]) => !existsSync(path) || readFileSync(path, 'utf8') !== text,
);
const obsolete = readdirSync(cliDir)
  .map((name) => `${cliDir}/${name}`)
  .filter((path) => path.endsWith('.md') && !files.has(path));
const stale = [...changed.map(([path]) => path), ...obsolete];

if (!process.argv.includes('--check')) {
  for (const [path, text] of changed) writeFileSync(path, text);
  for (const path of obsolete) rmSync(path);
  console.log(`Updated ${stale.length} of ${files.size} generated files.`);
} else if (stale.length > 0) {
  for (const path of stale) console.error(`${path} is out of date`);
  console.error('Run "npm run docs:reference" and commit the result.');
  process.exitCode = 1;
}

/** Returns a handwritten page with its generated sections updated. */
function filled(path: string, sections: Sections): readonly [path: string, text: string] {
  return [path, fillSections(path, readFileSync(path, 'utf8'), sections)];
}
