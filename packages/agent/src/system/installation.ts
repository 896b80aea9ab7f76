// Makes plugins use the tserf packages of the process that loads them. A plugin may not have its
// own copy (if it is a single file, or a package with optional peer dependencies). If it does have
// one, that copy would waste memory and have different classes and state than the agent's.
import { existsSync, lstatSync, readdirSync, readFileSync, realpathSync, statSync } from 'node:fs';
import nodeModule from 'node:module';
import { dirname, join, resolve, sep } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { isPlanted } from './create-dir.js';
import { isRoot, rootRefusal } from './root-trust.js';

export { untrustedPart } from './root-trust.js';

/** A package requires a different version of a tserf package than the one that is running. */
export class IncompatibleVersionError extends Error {
  override readonly name = 'IncompatibleVersionError';
  readonly code = 'INCOMPATIBLE_VERSION';
}

/** A process that runs as root was about to load a file that another user can modify. */
export class UntrustedCodeError extends Error {
  override readonly name = 'UntrustedCodeError';
  readonly code = 'UNTRUSTED_CODE';
}

/** A package of the running installation. */
interface Installed {
  readonly name: string;
  readonly version: string;
  /** The real path, with symlinks resolved. */
  readonly dir: string;
}

let installed: readonly Installed[] | undefined;
let hasHook = false;
let guardsImports = false;

/**
 * Prepares this thread to import third-party code, so that imports of `@tserf/…` packages resolve
 * to the running installation. Packages that the installation lacks are resolved as usual. Call it
 * before `import(url)`.
 *
 * @param url The `file:` URL of an ES module.
 * @throws {IncompatibleVersionError} If the module's package.json excludes the version of an
 *   installed tserf package.
 * @throws {UntrustedCodeError} If this process runs as root and another user can modify the module.
 * @example
 * ```ts
 * await shareInstallation(url);
 * const plugin = await import(url);
 * ```
 */
export async function shareInstallation(url: string): Promise<void> {
  refuseUntrusted(url);
  installed ??= findInstalled();
  const path = fileURLToPath(url);
  if (!installed.some((each) => path.startsWith(each.dir + sep))) guardImports();
  // A loader may serve a module that doesn't exist under this name, such as `job.js` from `job.ts`.
  const dir = dirname(existsSync(path) ? realpathSync(path) : path);
  await checkVersions(dir, installed);
  if (hasHook || installed.every((each) => findPackage(dir, each.name) === each.dir)) return;
  registerHook(installed);
  hasHook = true;
}

/** Describes the package that contains a path, if it has a name and a version. */
export function packageOf(path: string): Installed | undefined {
  const dir = packageDirOf(resolve(path));
  const { name, version } = dir === undefined ? {} : readManifest(dir);
  const isNamed = typeof name === 'string' && typeof version === 'string';
  return dir !== undefined && isNamed ? { name, version, dir } : undefined;
}

/** Whether Yarn's Plug'n'Play manages the packages of a directory, so that it has no `node_modules`. */
export function usesPlugAndPlay(dir: string): boolean {
  return withAncestors(resolve(dir)).some((each) => existsSync(join(each, '.pnp.cjs')));
}

/**
 * Looks for a package in `dir` and its ancestors, as Node.js does, but skips anything that another
 * user has placed in a world-writable directory such as /tmp.
 *
 * @returns A parent URL from which `name` resolves directly to that package, or undefined if there
 *   is none.
 */
export function trustedParentUrl(name: string, dir: string): string | undefined {
  for (const each of withAncestors(resolve(dir))) {
    const manifest = join(each, 'package.json');
    if (existsSync(manifest) && !isPlanted(manifest)) {
      const { name: own, exports } = readManifest(each);
      if (own === name && exports) return pathToFileURL(manifest).href;
    }
    const modules = join(each, 'node_modules');
    // Resolve from inside `node_modules`, so that no package.json above it can claim the name.
    if (existsSync(join(modules, name)) && !isPlanted(modules))
      return pathToFileURL(join(modules, 'index.js')).href;
  }
  return undefined;
}

/**
 * Finds the agent's package and its sibling tserf packages. Node.js would also search all parent
 * directories, where other users may be able to create a `node_modules`.
 */
function findInstalled(): readonly Installed[] {
  const agentDir = packageDirOf(dirname(fileURLToPath(import.meta.url)));
  // An application may have bundled the agent.
  if (agentDir === undefined || readManifest(agentDir).name !== '@tserf/agent') return [];
  const scope = dirname(agentDir);
  const owner = statSync(agentDir).uid;
  return readdirSync(scope).flatMap((entry) => {
    const dir = join(scope, entry);
    // Skip directories with a different owner, because a linked package may be in a directory that
    // other users can write to, such as /tmp.
    if (!existsSync(join(dir, 'package.json')) || lstatSync(dir).uid !== owner) return [];
    const { name, version } = readManifest(dir);
    if (typeof name !== 'string' || !name.startsWith('@tserf/')) return [];
    return { name, version: String(version), dir: realpathSync(dir) };
  });
}

async function checkVersions(dir: string, packages: readonly Installed[]): Promise<void> {
  const packageDir = packageDirOf(dir);
  if (packageDir === undefined) return;
  const { dependencies, peerDependencies } = readManifest(packageDir);
  const ranges = { ...dependencies, ...peerDependencies };
  for (const { name, version } of packages) {
    const given = ranges[name];
    if (typeof given !== 'string' || given === version) continue;
    const { validRange, satisfies } = (await import('semver')).default;
    // Skip paths and URLs, which are not version ranges.
    if (validRange(given) === null) continue;
    // A caret asks for compatible versions. For npm, those of 0.1 end before 0.2, but tserf keeps
    // its stable API from one to the next.
    const range = given.replace(/\^\s*(?=0\.)/g, '>=');
    if (satisfies(version, range, { includePrerelease: true })) continue;
    throw new IncompatibleVersionError(
      `it needs ${name} ${given}, but this tserf installation provides ${version} (see ${join(packageDir, 'package.json')}; install matching versions)`,
    );
  }
}

function refuseUntrusted(url: string): void {
  const refusal = url.startsWith('file:') ? rootRefusal(fileURLToPath(url)) : undefined;
  if (refusal !== undefined) throw new UntrustedCodeError(refusal);
}

/** Applies `refuseUntrusted` to all later imports. Bun has no such hook. */
function guardImports(): void {
  if (guardsImports || !isRoot()) return;
  guardsImports = true;
  nodeModule.registerHooks?.({
    resolve(specifier, context, next) {
      const resolved = next(specifier, context);
      refuseUntrusted(resolved.url);
      return resolved;
    },
  });
}

/**
 * Registers a hook that resolves each package as if it imported itself by name. This applies the
 * package's `exports` without searching any directory.
 */
function registerHook(packages: readonly Installed[]): void {
  const parentOf = new Map(
    packages.map(({ name, dir }) => [name, pathToFileURL(join(dir, 'package.json')).href]),
  );
  nodeModule.registerHooks?.({
    resolve(specifier, context, next) {
      const parentURL = parentOf.get(specifier.split('/', 2).join('/'));
      if (parentURL === undefined || parentURL === context.parentURL)
        return next(specifier, context);
      // For `require`, Node.js ignores another parent.
      if (context.conditions.includes('require')) {
        const path = nodeModule.createRequire(parentURL).resolve(specifier);
        return { url: pathToFileURL(path).href, shortCircuit: true };
      }
      return next(specifier, { ...context, parentURL });
    },
  });
}

/** Returns the directory that `name` resolves to from `dir` without the hook. */
function findPackage(dir: string, name: string): string | undefined {
  const found = withAncestors(dir)
    .map((each) => join(each, 'node_modules', name))
    .find((candidate) => existsSync(candidate));
  return found === undefined ? undefined : realpathSync(found);
}

function packageDirOf(dir: string): string | undefined {
  return withAncestors(dir).find((each) => existsSync(join(each, 'package.json')));
}

function withAncestors(dir: string): readonly string[] {
  const parent = dirname(dir);
  return parent === dir ? [dir] : [dir, ...withAncestors(parent)];
}

interface Manifest {
  readonly name?: unknown;
  readonly version?: unknown;
  readonly exports?: unknown;
  readonly dependencies?: Readonly<Record<string, unknown>>;
  readonly peerDependencies?: Readonly<Record<string, unknown>>;
}

function readManifest(dir: string): Manifest {
  try {
    return Object(JSON.parse(readFileSync(join(dir, 'package.json'), 'utf8').trim()));
  } catch {
    // Node.js reports an invalid package.json itself if an import depends on it.
    return {};
  }
}
