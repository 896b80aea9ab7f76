import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { root } from '../../tools/build/setup.mjs';
import { run } from './processes.ts';

export interface Published {
  /** Directory name under `packages/`. */
  readonly dir: string;
  readonly name: string;
  readonly dependencies: readonly string[];
}

export const published: readonly Published[] = readdirSync(join(root, 'packages')).map((dir) => {
  const manifest = JSON.parse(readFileSync(join(root, 'packages', dir, 'package.json'), 'utf8'));
  return { dir, name: manifest.name, dependencies: Object.keys(manifest.dependencies ?? {}) };
});

/**
 * Returns a package and its workspace dependencies, whose current versions may not be in the
 * registry yet.
 */
export function withDependencies(name: string): Published[] {
  const all = new Set(published.filter((each) => each.name === name));
  for (const { dependencies } of all)
    for (const each of published) if (dependencies.includes(each.name)) all.add(each);
  return [...all];
}

/** On Windows, `npm` is a batch file, which needs a shell. */
const [npmFile = '', ...npmArgs] =
  process.platform === 'win32'
    ? [process.execPath, join(dirname(process.execPath), 'node_modules/npm/bin/npm-cli.js')]
    : ['npm'];

/** Runs npm, and resolves to its output. Rejects if it fails. */
export async function npm(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await run(npmFile, [
    ...npmArgs,
    ...args,
    '--no-audit',
    '--no-fund',
  ]);
  if (code !== 0) throw new Error(`npm ${args.join(' ')} failed:\n${stdout}${stderr}`);
  return stdout;
}

/**
 * Packs the packages in `dirs` into `destination`. Resolves to the tarball paths, keyed by package
 * name.
 */
export async function pack(
  dirs: readonly string[],
  destination: string,
): Promise<Map<string, string>> {
  const output = await npm('pack', ...dirs, '--json', `--pack-destination=${destination}`);
  // The output is an array or an object, depending on the npm version.
  const entries = Object.values<{ name: string; filename: string }>(JSON.parse(output));
  return new Map(entries.map(({ name, filename }) => [name, join(destination, filename)]));
}
