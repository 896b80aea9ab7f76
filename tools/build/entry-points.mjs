// Lists the entry points of the published packages. See docs/reference/stability.md.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageDirNames, root } from './setup.mjs';

/**
 * @typedef {object} EntryPoint
 * @property {string} specifier Such as `@tserf/agent/plugin`.
 * @property {'stable' | 'experimental' | 'internal'} stability
 * @property {string} types The path of the built declaration file.
 */

/**
 * An entry point is stable if api/stable.d.ts lists it, and experimental if its module comment has
 * the tag `@experimental`. Any other exists only for tserf's own packages.
 *
 * @returns {EntryPoint[]}
 */
export function entryPoints() {
  return packageDirNames().flatMap((name) => {
    const dir = join(root, 'packages', name);
    const manifest = JSON.parse(readFileSync(join(dir, 'package.json'), 'utf8'));
    return (
      Object.entries(manifest.exports)
        // The built-in plugins, which `./*` matches, have their options as their only API.
        .filter(([path, target]) => target['@tserf/source'] !== undefined && !path.includes('*'))
        .map(([path, target]) => {
          const specifier = manifest.name + path.slice(1);
          const source = readFileSync(join(dir, target['@tserf/source']), 'utf8');
          const types = join(dir, target.types);
          return { specifier, stability: stabilityOf(specifier, source), types };
        })
    );
  });
}

function stabilityOf(specifier, source) {
  const stable = readFileSync(join(root, 'api/stable.d.ts'), 'utf8');
  if (stable.includes(`'${specifier}'`)) return 'stable';
  return source.includes(' * @experimental\n * @module\n') ? 'experimental' : 'internal';
}
