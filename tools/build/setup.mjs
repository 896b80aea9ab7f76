// Installs dependencies and builds the packages for `npm start`, `npm test` and the examples. Uses
// only Node.js built-ins, because it runs before anything is installed.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

export const root = dirname(dirname(dirname(fileURLToPath(import.meta.url))));

/**
 * Returns the real path of the temporary directory for tests. The macOS default is too long for
 * Unix socket paths, which are limited to 103 bytes.
 */
export function testTempDir() {
  const isTooLong = process.platform !== 'win32' && tmpdir().length > 45;
  return realpathSync(isTooLong ? '/tmp' : tmpdir());
}

/** Installs and builds whatever has changed since the last run. */
export async function prepare() {
  install(root);
  await build();
}

/** Lists the directories in `packages`, without stray files such as macOS's `.DS_Store`. */
export function packageDirNames() {
  const dir = join(root, 'packages');
  return readdirSync(dir).filter((name) => existsSync(join(dir, name, 'package.json')));
}

/** Installs the dependencies of the project in `dir`, unless they are up to date. */
export function install(dir) {
  if (isInstalled(dir)) return;
  console.log('Installing dependencies, which takes a minute or two …');
  // Unlike `npm ci`, this leaves up-to-date packages in place, which matters if agents are running
  // from this checkout.
  const { status } = spawnSync('npm', ['install', '--no-save', '--loglevel=error'], {
    cwd: dir,
    stdio: 'inherit',
    shell: process.platform === 'win32',
  });
  if (status !== 0) process.exit(1);
}

/**
 * Whether `node_modules` matches the lockfile. npm records what it installed in a file of the same
 * format.
 */
export function isInstalled(dir) {
  const record = join(dir, 'node_modules', '.package-lock.json');
  if (!existsSync(record)) return false;
  const installed = JSON.parse(readFileSync(record, 'utf8')).packages;
  const wanted = JSON.parse(readFileSync(join(dir, 'package-lock.json'), 'utf8')).packages;
  // The link to a former workspace would still add its commands to tserf.
  if (Object.entries(installed).some(([path, { link }]) => link && !wanted[path])) return false;
  return Object.entries(wanted)
    .filter(([path]) => path.startsWith('node_modules/'))
    .every(([path, { version, optional }]) =>
      // Optional packages for other platforms aren't installed.
      installed[path] ? installed[path].version === version : optional,
    );
}

/**
 * Builds all packages and prints each name as it finishes. Unchanged packages come from the Nx
 * cache. Child processes skip the build, because it would replace `dist` while other tests run
 * agents from it.
 */
export async function build() {
  if (process.env['TSERF_IS_BUILT']) return;
  process.env['TSERF_IS_BUILT'] = 'yes';
  console.log('Building …');
  const nx = join(root, 'node_modules', 'nx', 'dist', 'bin', 'nx.js');
  const child = spawn(process.execPath, [nx, 'run-many', '-t', 'build', '--outputStyle=static'], {
    cwd: root,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const closed = once(child, 'close');
  const output = [];
  for await (const line of createInterface({ input: child.stdout })) {
    output.push(line);
    const [, name] = /^> nx run (\S+):build$/.exec(line) ?? [];
    if (name) console.log(`  ${name}`);
  }
  const [code] = await closed;
  if (code === 0) return;
  console.error(`${output.join('\n')}\nThe build failed.`);
  process.exit(1);
}
