// Lists and packs the packages that tserf publishes on npm. Uses only Node.js built-ins, because it
// loads before anything is installed.
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { packageDirNames, root } from '../build/setup.mjs';

/** @type {readonly { name: string, dir: string, dependencies: readonly string[] }[]} */
export const published = packageDirNames().map((entry) => {
  const dir = join(root, 'packages', entry);
  const { name, dependencies = {} } = JSON.parse(readFileSync(join(dir, 'package.json'), 'utf8'));
  return { name, dir, dependencies: Object.keys(dependencies) };
});

/** Returns the packages with these names, followed by the tserf packages that they need. */
export function withDependencies(/** @type {string[]} */ ...names) {
  const all = new Set(published.filter(({ name }) => names.includes(name)));
  for (const { dependencies } of all)
    for (const each of published) if (dependencies.includes(each.name)) all.add(each);
  return [...all];
}

/**
 * Packs the packages in `dirs` into `destination`.
 *
 * @param {readonly string[]} dirs
 * @param {string} destination
 * @returns {Promise<Map<string, string>>} The path of each tarball, by package name.
 */
export async function pack(dirs, destination) {
  const output = await npm('pack', ...dirs, '--json', `--pack-destination=${destination}`);
  // The output is an array or an object, depending on the npm version.
  const entries = Object.values(JSON.parse(output));
  return new Map(entries.map(({ name, filename }) => [name, join(destination, filename)]));
}

/** Runs npm without a registry for tserf's own packages, and resolves to its output. Rejects if it fails. */
export async function npm(/** @type {string[]} */ ...args) {
  // On Windows, `npm` is a batch file, which needs a shell.
  const [file, ...before] =
    process.platform === 'win32'
      ? [process.execPath, join(dirname(process.execPath), 'node_modules/npm/bin/npm-cli.js')]
      : ['npm'];
  const all = [...before, ...args, '--no-audit', '--no-fund', '--@tserf:registry=none'];
  const { stdout } = await promisify(execFile)(file, all, { maxBuffer: Infinity });
  return stdout;
}
