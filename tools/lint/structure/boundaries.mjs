// Defines which packages may import which. Biome checks that each imported package is also declared
// in package.json.
import { targetOf } from './source.mjs';

/**
 * Allowed dependencies, by directory name. A package may depend only on packages listed above it.
 */
const dependencies = {
  core: [],
  client: ['core'],
  simulator: ['core'],
  signing: ['core'],
  command: ['core', 'client', 'signing'],
  agent: ['core', 'client', 'signing'],
  rollout: ['core', 'client', 'signing', 'command', 'agent'],
  handlers: ['core', 'client', 'signing', 'command', 'agent', 'rollout'],
  dashboard: ['core', 'client', 'signing', 'agent', 'rollout'],
  'docker-tools': ['core', 'client', 'command'],
  'aws-tools': ['core', 'client', 'command', 'agent'],
  cli: [
    'core',
    'client',
    'simulator',
    'signing',
    'command',
    'agent',
    'rollout',
    'handlers',
    'dashboard',
    'docker-tools',
    'aws-tools',
  ],
};

/**
 * These packages are restricted to the public plugin API, which is `pluginImports` plus type
 * imports from `pluginTypes`.
 */
const pluginPackages = ['rollout', 'handlers'];
const pluginImports =
  /^@tserf\/(agent\/(plugin|experimental|job)|signing|command(\/\w+)?|rollout(\/.+)?)$/;
const pluginTypes = /^@tserf\/(core|client)$/;

/** An example may also embed tserf, or test its plugin. */
const publicImports =
  /^(tserf|@tserf\/(core(\/testing)?|client|agent(\/plugin|\/experimental|\/job|\/testing)?|signing|command(\/\w+)?|simulator|(rollout|handlers|docker-tools|aws-tools)(\/.+)?))$/;

/** @param source A parsed module in the `src/` of a package, or anywhere in `examples/`. */
export function boundaryProblems({ file, imports }) {
  const [area, name] = file.split('/');
  const check = area === 'examples' ? exampleProblem : packageProblem;
  return imports.flatMap((each) => {
    const problem = check(each, targetOf(file, each.specifier), name);
    return problem === undefined ? [] : [`${file}:${each.line}: '${each.specifier}' ${problem}`];
  });
}

function packageProblem({ specifier, isTypeOnly }, path, importer) {
  if (path !== undefined) {
    return path.startsWith(`packages/${importer}/`) ? undefined : 'is outside of this package';
  }
  const imported = packageOf(specifier);
  if (imported === undefined || imported === importer) return undefined;
  if (!dependencies[importer]?.includes(imported)) {
    return `is not allowed in ${importer} (see tools/lint/structure/boundaries.mjs)`;
  }
  if (!pluginPackages.includes(importer) || pluginImports.test(specifier)) return undefined;
  if (!pluginTypes.test(specifier)) return 'is not part of the plugin API';
  return isTypeOnly ? undefined : "is for types only in a plugin (write 'import type')";
}

function exampleProblem({ specifier }, path) {
  const isInternal =
    path === undefined
      ? packageOf(specifier) !== undefined && !publicImports.test(specifier)
      : !path.startsWith('examples/');
  return isInternal ? 'is not a public entry point' : undefined;
}

/** Returns the directory name of a workspace package, or `undefined` for any other specifier. */
function packageOf(specifier) {
  const [first, second] = specifier.split('/');
  if (first === 'tserf') return 'cli';
  return first === '@tserf' ? second : undefined;
}

/**
 * Reports modules at the root of `src/` that aren't entry points.
 *
 * @param manifests The parsed package.json of each package, keyed by directory name.
 */
export function looseFileProblems({ file }, manifests) {
  const [, name, stem] = /^packages\/([^/]+)\/src\/([^/]+)\.tsx?$/.exec(file) ?? [];
  if (name === undefined) return [];
  const isExported = JSON.stringify(manifests.get(name)?.exports ?? {}).includes(
    `"./src/${stem}.ts`,
  );
  return isExported
    ? []
    : [`${file} is not an entry point: move it into the directory of its subject`];
}
