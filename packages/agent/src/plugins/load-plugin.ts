import { existsSync, statSync } from 'node:fs';
import { resolve } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { StandardSchemaV1 } from '@standard-schema/spec';
import { errorCode, isFilePath, printable, within } from '@tserf/core/internal';
import { resolve as resolveModule } from 'import-meta-resolve';
import { asWritten } from '../config/as-written.js';
import { optionProblems } from '../config/option-problems.js';
import type { Resolved } from '../config/source-tree.js';
import {
  packageOf,
  shareInstallation,
  trustedParentUrl,
  usesPlugAndPlay,
} from '../system/installation.js';
import { noteLoaded } from '../system/loaded-packages.js';
import { placeIn, reasonOf } from '../system/reason-of.js';
import { rootRefusal } from '../system/root-trust.js';
import { builtInHint } from './built-in-plugins.js';
import type { HandlerDefinition } from './define-handler.js';
import { excludedPlatform } from './platforms.js';
import { definitionProblem, type PluginShape } from './plugin-shape.js';
import { forbidExit } from './process-guard.js';
import { typeScriptRemedy } from './typescript-remedy.js';

/** The plugin that an entry of `handlers:` uses. */
export interface PluginConfig {
  /** A package, a subpath of one, or a file: `@tserf/handlers/dns`, `./announce.js`. */
  readonly use: string;
  /** The directory that `use` is resolved from, which is that of the configuration file. */
  readonly dir: string;
  /** The entry's `with:` options, not yet validated. */
  readonly with: unknown;
  /** The same, with scalars such as `1.10` as they are written. Omitted if there are none. */
  readonly texts?: unknown;
  /** The references among the options. The plugin's errors name these instead of their values. */
  readonly references?: readonly Resolved[];
  /** Number of worker threads. With 0, the plugin runs on the agent's main thread. */
  readonly threads: number;
  /**
   * The plugin is only being validated here and will run on another machine, possibly on a
   * different platform.
   */
  readonly isForOtherHost?: boolean;
  /** Only what the plugin says about itself is needed. */
  readonly skipsOptions?: boolean;
}

/**
 * Time limit for loading a module, which could otherwise block startup and every reload forever.
 * The limit is generous because busy machines are slow.
 */
const loadLimitMs = 60_000;

export interface PluginProblem {
  readonly message: string;
  /** Path to the invalid value inside `with:`, or undefined if the problem is with the module. */
  readonly path?: readonly string[] | undefined;
  /**
   * `NOT_INSTALLED` if the only problem is that the file or package is missing on this machine, and
   * `BAD_FILE` for an unknown key or a wrong type. `BAD_VALUE` is the default, and without a `path`
   * it says that the entry is wrong rather than the code.
   */
  readonly code?: 'NOT_INSTALLED' | 'BAD_FILE' | 'BAD_VALUE';
}

/** A plugin cannot be loaded, or rejects its options. */
export class PluginError extends Error {
  override readonly name = 'PluginError';
  readonly problems: readonly PluginProblem[];

  constructor(problems: string | readonly PluginProblem[], options?: ErrorOptions) {
    const all = typeof problems === 'string' ? [{ message: problems }] : problems;
    const lines = all.map(({ message, path = [] }) => [path.join('.'), message].filter(Boolean));
    super(lines.map((line) => line.join(': ')).join('\n'), options);
    this.problems = all;
  }

  /** Whether the cause is the plugin's code or its installation, and not its entry. */
  get isUnloadable(): boolean {
    return this.problems.every(({ path, code }) => path === undefined && code !== 'BAD_VALUE');
  }
}

export interface PluginVersions {
  readonly version: string | undefined;
  /** The version that a restart would load, if that is another one. */
  readonly pendingVersion: string | undefined;
}

export interface LoadedPlugin {
  /** The path of its module. */
  readonly file: string;
  readonly definition: HandlerDefinition;
  /** Returns its versions, if it comes from a package. */
  readonly versions?: (() => PluginVersions) | undefined;
  /** The real plugin's shape, if it runs in a thread and `definition` is only a proxy. */
  readonly shape?: PluginShape;
  /** The validated options, with defaults applied. */
  readonly options: unknown;
  readonly references?: readonly Resolved[] | undefined;
  /** From the plugin's `review`. */
  readonly notes?: readonly string[] | undefined;
}

/**
 * Imports a plugin and validates its options. Modules are cached, so changing the file requires an
 * agent restart.
 *
 * @throws {PluginError} For the first problem with the module, or all problems with the options.
 */
export async function loadPlugin(config: PluginConfig): Promise<LoadedPlugin> {
  // Forbid exiting while the module loads. Outside an agent, a `process.exit` call in the module
  // would otherwise terminate the process silently.
  const allowExit = forbidExit();
  try {
    return await load(config);
  } finally {
    allowExit();
  }
}

/** The plugins that `registerPlugin` has made available, by their `use`. */
const registered = new Map<string, HandlerDefinition>();
let lastRegistered = 0;

/**
 * Lets a configuration refer to an already imported plugin, for example in tests. Such a plugin
 * cannot run in a thread.
 *
 * @throws {PluginError} If the definition is invalid.
 */
export function registerPlugin(definition: HandlerDefinition): { use: string; release(): void } {
  const problem = definitionProblem(definition);
  if (problem !== undefined) throw new PluginError(`invalid plugin: ${problem}`);
  lastRegistered += 1;
  const use = `registered:${definition.name}-${lastRegistered}`;
  registered.set(use, definition);
  return { use, release: () => void registered.delete(use) };
}

export function isRegistered(use: string): boolean {
  return registered.has(use);
}

async function load(config: PluginConfig): Promise<LoadedPlugin> {
  const known = registered.get(config.use);
  if (known !== undefined) return { file: '', ...(await withOptions(known, config)) };
  const url = moduleUrl(config.use, config.dir);
  const file = fileURLToPath(url);
  const versions = versionsOf(config, file);
  const definition = await importPlugin(config.use, url);
  // Check the platform first, because any option errors would only be symptoms.
  const platform = config.isForOtherHost ? undefined : excludedPlatform(definition.platforms);
  if (platform !== undefined)
    throw misconfigured(
      `the plugin '${definition.name}' does not run on ${platform} (remove it from this node's configuration)`,
    );
  return { file, versions, ...(await withOptions(definition, config)) };
}

/** Call it when the plugin's code is about to be used. */
export function versionsOf({ use, dir }: PluginConfig, file: string): LoadedPlugin['versions'] {
  if (isFilePath(use)) return undefined;
  const version = noteLoaded(file);
  return () => {
    const installed = installedVersion(use, dir);
    return { version, pendingVersion: installed === version ? undefined : installed };
  };
}

/** Resolves the package again, because pnpm gives each version its own directory. */
function installedVersion(use: string, dir: string): string | undefined {
  try {
    return packageOf(fileURLToPath(moduleUrl(use, dir)))?.version;
  } catch (error) {
    if (!(error instanceof PluginError)) throw error;
    return 'none';
  }
}

async function withOptions(definition: HandlerDefinition, config: PluginConfig) {
  if (config.skipsOptions) return { definition, options: undefined };
  const options = await checkOptions(
    definition,
    asWritten(definition.options, config.with, config.texts),
  );
  const { isForOtherHost = false } = config;
  const { problems = [], notes } = definition.review?.(options, { isForOtherHost }) ?? {};
  if (problems.length > 0)
    throw new PluginError(problems.map((each) => ({ code: 'BAD_VALUE', ...each })));
  return { definition, options, notes };
}

/** Anything that has an options schema: a plugin or a join provider. */
interface Checked {
  readonly name: string;
  readonly options?: StandardSchemaV1 | undefined;
}

/**
 * Validates options and applies their defaults.
 *
 * @throws {PluginError} With all problems in the options.
 */
export async function checkOptions({ name, options }: Checked, given: unknown): Promise<unknown> {
  if (options === undefined) {
    if (given === undefined) return {};
    throw new PluginError([{ message: `the plugin '${name}' has no options`, path: [] }]);
  }
  let checked: StandardSchemaV1.Result<unknown>;
  try {
    checked = await options['~standard'].validate(given ?? {});
  } catch (cause) {
    const message = `the plugin '${name}' failed to validate its options: ${reasonOf(cause)}`;
    throw new PluginError([{ message, path: [] }], { cause });
  }
  if (checked.issues) throw new PluginError(optionProblems(checked.issues, options, given));
  const dropped = droppedKeys(options, given, checked.value);
  if (dropped.length > 0) throw new PluginError(optionProblems(dropped, options, given));
  return checked.value;
}

async function importPlugin(use: string, url: string): Promise<HandlerDefinition> {
  const definition = await importDefault(use, url);
  if (!isObject(definition)) {
    const expected = 'export default defineHandler({ name: …, onUser() { … } })';
    throw new PluginError(`'${use}' is not a handler plugin (expected ${expected})`);
  }
  const problem = definitionProblem(definition);
  if (problem !== undefined) throw new PluginError(`invalid plugin '${use}': ${problem}`);
  return definition;
}

/**
 * Imports a module's default export.
 *
 * @throws {PluginError} If it cannot be loaded, with the offending line number.
 */
export async function importDefault(use: string, url: string): Promise<unknown> {
  let module: { readonly default?: unknown } | undefined;
  try {
    await shareInstallation(url);
    module = await within(loadLimitMs, import(url), undefined);
  } catch (cause) {
    const reason = `${reasonOf(cause)}${placeOf(cause, url)}`;
    const remedy = typeScriptRemedy(cause, fileURLToPath(url));
    const message = `cannot load '${use}': ${reason}${remedy ? ` (${remedy})` : ''}`;
    throw new PluginError(message, { cause });
  }
  if (module === undefined)
    throw new PluginError(`cannot load '${use}': a top-level await is taking too long`);
  // This is how a compiler marks a default export in CommonJS.
  const { __esModule, default: inner } = Object(module.default);
  return __esModule === true ? inner : module.default;
}

function isObject(value: unknown): value is HandlerDefinition {
  return typeof value === 'object' && value !== null;
}

/**
 * Describes the line at which a module failed. Node.js exposes that of a syntax error only for
 * TypeScript, as the first line of the stack.
 */
function placeOf(error: unknown, url: string): string {
  if (!(error instanceof Error)) return '';
  if (errorCode(error)?.endsWith('_TYPESCRIPT_SYNTAX'))
    return ` (${printable(String(error.stack).split('\n', 1).join())})`;
  const file = fileURLToPath(url);
  const place = placeIn(error, file);
  if (place !== undefined) return ` (line ${Number.parseInt(place, 10)})`;
  const isJavaScript = /\.[cm]?js$/.test(file);
  return error instanceof SyntaxError && isJavaScript
    ? ` (run node --check on ${file} and the files that it imports)`
    : '';
}

/**
 * Resolves a plugin's module. Packages are looked up first next to the agent, where
 * `npm install -g` puts them, and then in the configuration file's directory and its ancestors.
 *
 * @throws {PluginError} If it is missing.
 */
export function moduleUrl(
  use: string,
  dir: string,
  kind: 'plugin' | 'provider' = 'plugin',
): string {
  if (isFilePath(use)) {
    const file = resolve(dir, use);
    if (!existsSync(file)) throw notInstalled(`there is no file ${file}`);
    if (statSync(file).isDirectory()) {
      const index = existsSync(resolve(file, 'index.ts')) ? 'index.ts' : 'index.js';
      const example = `${use.replace(/[\\/]$/, '')}/${index}`;
      throw misconfigured(`'${use}' is a directory (specify a module in it, such as ${example})`);
    }
    return pathToFileURL(file).href;
  }
  if (!isPackagePath(use))
    throw misconfigured(
      `'${printable(use)}' is neither the name of a package nor a path that starts with ./ or /`,
    );
  const name = use.split('/', use.startsWith('@') ? 2 : 1).join('/');
  const notFound = (reason: string, isPackageMissing: boolean) => {
    const hint = kind === 'plugin' ? builtInHint(use, dir) : undefined;
    const message = hint === undefined ? reason : `${reason} (${hint.text})`;
    if (isPackageMissing && !hint?.isCertain) return notInstalled(message);
    return hint === undefined ? new PluginError(message) : misconfigured(message);
  };
  for (const from of [import.meta.url, trustedParentUrl(name, dir)]) {
    if (from === undefined) continue;
    // Resolving follows links, and would hide who has chosen their targets.
    const refusal = from !== import.meta.url && rootRefusal(fileURLToPath(new URL(name, from)));
    if (refusal) throw new PluginError(`cannot load '${use}': ${refusal}`);
    let url: string | undefined;
    try {
      url = resolveModule(use, from);
    } catch (error) {
      const code = errorCode(error);
      if (from !== import.meta.url && code === 'ERR_MODULE_NOT_FOUND')
        throw unbuilt(name, 'its main file');
      if (from !== import.meta.url && code !== 'ERR_PACKAGE_PATH_NOT_EXPORTED')
        throw new PluginError(`cannot load '${use}': ${reasonOf(error)}`, { cause: error });
      if (code !== 'ERR_PACKAGE_PATH_NOT_EXPORTED') continue;
    }
    // Built-in Node.js modules don't resolve to `file:` URLs.
    if (url?.startsWith('file:') && existsSync(fileURLToPath(url))) return url;
    // A misspelled subpath may resolve too.
    if (url?.startsWith('file:') && use === name) throw unbuilt(name, fileURLToPath(url));
    throw notFound(`the package ${name} has no ${kind} '${use}'`, false);
  }
  if (/\.[cm]?[jt]s$/.test(use))
    throw misconfigured(`there is no package '${use}' (for a file, write ./${use})`);
  if (usesPlugAndPlay(dir))
    throw new PluginError(
      `'${use}' is in no node_modules, and tserf can't load from Yarn's Plug'n'Play (set "nodeLinker: node-modules" in .yarnrc.yml, and run yarn install)`,
    );
  throw notFound(`'${use}' is not installed next to tserf or in ${dir}`, true);
}

/**
 * Whether a name stays within its package. Node.js resolves it as a URL, so that `..`, an encoded
 * dot, a backslash or a tab could lead to any file.
 */
function isPackagePath(use: string): boolean {
  return use.split('/').every((segment) => /^[\w@][\w.+~-]*$/.test(segment));
}

function unbuilt(name: string, file: string): PluginError {
  return new PluginError(`the package ${name} is installed, but lacks ${file} (build it first)`);
}

function misconfigured(message: string): PluginError {
  return new PluginError([{ message, code: 'BAD_VALUE' }]);
}

function notInstalled(message: string): PluginError {
  return new PluginError([{ message, code: 'NOT_INSTALLED' }]);
}

/**
 * Reports keys that the schema dropped. `z.object` silently drops unknown keys, which would hide a
 * misspelled option.
 */
function droppedKeys(schema: object, given: unknown, output: unknown): StandardSchemaV1.Issue[] {
  const { shape } = schema as { readonly shape?: object };
  const keys = Object.keys(Object(given)).filter(
    (key) =>
      shape !== undefined && !Object.hasOwn(shape, key) && !Object.hasOwn(Object(output), key),
  );
  const issue = { code: 'unrecognized_keys', keys, message: 'unknown keys' };
  return keys.length === 0 ? [] : [issue];
}
