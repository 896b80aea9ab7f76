import { readdirSync, readFileSync, type Stats, statSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, isAbsolute, join, resolve, sep } from 'node:path';
import { isFilePath, pause } from '@tserf/core/internal';
import type { HandlerSource } from './protocol.js';

/** Polling works for files that don't exist yet, and with editors that replace a file. */
const POLL_MS = 300;

const IMPORTS = /\b(?:from|import|require)[\s(]*['"`]([^'"`\n]+)['"`]/g;

/** Templates and worker scripts, as in `new URL('job.ts', import.meta.url)`. */
const SIBLINGS = [
  /['"`]([^'"`\n]+)['"`],\s*import\.meta\.url/g,
  /(?:import\.meta\.dirname|__dirname),\s*['"`]([^'"`\n]+)['"`]/g,
];

const CODE = /\.[cm]?[jt]s$/;

/** The files that the agents run, as they were at one moment. */
export class SourceFiles {
  readonly #versions = new Map<string, string>();

  /**
   * Finds the configuration, its plugins, and the files that they refer to, except for installed
   * packages. It searches the text instead of asking Node.js, which knows nothing about the imports
   * of a module that fails to load.
   */
  static async find(source: HandlerSource): Promise<SourceFiles> {
    const files = new SourceFiles();
    if (source.type === 'plugin') files.#addImport(source.use, process.cwd());
    if (source.type === 'file') await files.#addConfig(resolve(source.path));
    return files;
  }

  /** Resolves to the path of a file that has changed since, or to undefined when aborted. */
  async changed(signal: AbortSignal): Promise<string | undefined> {
    for (; !signal.aborted; await pause(POLL_MS, signal)) {
      for (const [path, version] of this.#versions) if (versionOf(path) !== version) return path;
    }
    return undefined;
  }

  async #addConfig(path: string): Promise<void> {
    const isDir = statsOf(path)?.isDirectory();
    const files = isDir ? readdirSync(path).filter((name) => /\.(json|ya?ml)$/i.test(name)) : [''];
    for (const name of files) this.#add(join(path, name));
    const { readSettings } = await import('@tserf/agent');
    // The agents report what is wrong with the file.
    const settings = await readSettings({ configPaths: [path] }).catch(() => undefined);
    for (const { use } of settings?.handlers ?? [])
      if (use !== undefined) this.#addImport(use, isDir ? path : dirname(path));
  }

  #addImport(specifier: string, dir: string): void {
    if (specifier.startsWith('@tserf/')) return;
    let path: string;
    try {
      path = createRequire(join(dir, 'index.js')).resolve(specifier);
    } catch {
      if (!isFilePath(specifier)) return;
      // The user may be about to create it.
      path = resolve(dir, specifier);
    }
    if (isAbsolute(path) && !path.split(sep).includes('node_modules')) this.#add(path);
  }

  #add(path: string): void {
    if (this.#versions.has(path)) return;
    this.#versions.set(path, versionOf(path));
    const text = CODE.test(path) ? textOf(path) : '';
    for (const [, specifier = ''] of text.matchAll(IMPORTS))
      this.#addImport(specifier, dirname(path));
    for (const [, name = ''] of SIBLINGS.flatMap((pattern) => [...text.matchAll(pattern)]))
      if (CODE.test(name) || isOnlyRead(name, text)) this.#add(resolve(dirname(path), name));
  }
}

/** Watching a file that the plugin writes would restart the agents forever. */
function isOnlyRead(name: string, code: string): boolean {
  return code.split('\n').every((line) => !line.includes(name) || line.includes('readFile'));
}

/** Unlike the modification time, the change time also covers permissions and restored files. */
function versionOf(path: string): string {
  const stats = statsOf(path);
  return stats?.isFile() ? `${stats.ctimeMs} ${stats.size}` : 'no file';
}

function statsOf(path: string): Stats | undefined {
  try {
    return statSync(path);
  } catch {
    return undefined;
  }
}

function textOf(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return ''; // The agents report it when they load the file.
  }
}
