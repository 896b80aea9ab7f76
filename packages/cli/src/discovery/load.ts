import { realpathSync } from 'node:fs';
import { join, sep } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { Command } from '@tserf/command';
import { errorText } from '@tserf/core/internal';
import type { Declaration } from './manifest.js';
import { optionalCommands } from './optional-commands.js';

/** Thrown when a command is declared but cannot be loaded. */
export class LoadError extends Error {
  override readonly name = 'LoadError';
  readonly remedy: string;

  constructor(message: string, remedy: string, options?: ErrorOptions) {
    super(message, options);
    this.remedy = remedy;
  }
}

/**
 * Imports a command from one of `tserf`'s own dependencies.
 *
 * @throws {LoadError}
 */
export function loadBuiltIn(declaration: Declaration): Promise<Command> {
  const { specifier, owner } = declaration;
  return load(declaration, async () => {
    // Share the dependencies of `tserf` with optional packages. They are installed separately, so
    // in a global installation they could not resolve those dependencies otherwise.
    if (optionalCommands.some(({ packageName }) => packageName === owner.name))
      await shareWith(pathToFileURL(join(owner.dir, 'package.json')).href);
    return import(specifier);
  });
}

/**
 * Imports a command from a third-party package.
 *
 * @throws {LoadError} If the import fails, or the module is outside the package that declares it.
 */
export function loadThirdParty(declaration: Declaration): Promise<Command> {
  const { specifier, owner } = declaration;
  return load(declaration, async () => {
    const url = import.meta.resolve(specifier);
    const file = realpathSync(fileURLToPath(url));
    if (!file.startsWith(owner.dir + sep)) throw new Error(`${file} is outside of ${owner.dir}`);
    await shareWith(url);
    return import(url);
  });
}

/** Makes `@tserf/…` imports in the package containing `url` resolve to the running installation. */
async function shareWith(url: string): Promise<void> {
  const { shareInstallation } = await import('@tserf/agent/installation');
  await shareInstallation(url);
}

async function load(
  { name, specifier, owner }: Declaration,
  importModule: () => Promise<{ readonly command?: Partial<Command> | null }>,
): Promise<Command> {
  const failure = (reason: string, options?: ErrorOptions) =>
    new LoadError(
      `cannot load "tserf ${name}" from ${specifier}: ${reason}`,
      `update or reinstall the package ${owner.name}`,
      options,
    );
  const { command } = await importModule().catch((cause: unknown) => {
    throw failure(errorText(cause), { cause });
  });
  if (typeof command?.run !== 'function' || typeof command.help !== 'function' || !command.flags)
    throw failure('the module must export "command", created with @tserf/command');
  return command as Command;
}
