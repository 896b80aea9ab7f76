import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { CommandEntry } from '@tserf/command/experimental';
import { docsLink } from '@tserf/core/internal';
import { LoadError, loadBuiltIn, loadThirdParty } from './load.js';
import { findDependency, findSiblings, type PackageLocation } from './locations.js';
import { type Declaration, readDeclarations } from './manifest.js';
import { optionalCommands } from './optional-commands.js';

/** The commands that a group of packages contributes. */
interface Contribution {
  readonly commands: (CommandEntry & Partial<Pick<Declaration, 'suggest'>>)[];
  /** Commands that are declared but unusable. Loading one rejects with the reason. */
  readonly broken: CommandEntry[];
  readonly problems: string[];
}

/**
 * The commands of an installation, in order of precedence: the CLI's own, those of its
 * dependencies, and those of third-party packages installed alongside it. A lookup reads only the
 * manifests it needs, and imports nothing.
 */
export class Catalog {
  readonly #cliDir: string;
  readonly #own: readonly CommandEntry[];
  #builtIn: Contribution | undefined;
  #thirdParty: Contribution | undefined;

  /** @param cliDir The real path of the `tserf` package's directory. */
  constructor(cliDir: string, own: readonly CommandEntry[]) {
    this.#cliDir = cliDir;
    this.#own = own;
  }

  /**
   * The entry's `load` rejects with `LoadError` if the command is not installed, ambiguous or
   * broken.
   */
  find(name: string): CommandEntry | undefined {
    if (name === 'help') return undefined;
    const findIn = ({ commands, broken }: Contribution) =>
      named(commands, name) ?? named(broken, name);
    return named(this.#own, name) ?? findIn(this.#readBuiltIn()) ?? findIn(this.#readThirdParty());
  }

  /** Returns the commands that declare `word` as a subcommand to suggest. */
  parentsOf(word: string): readonly string[] {
    const commands = [...this.#readBuiltIn().commands, ...this.#readThirdParty().commands];
    return namesOf(commands.filter(({ suggest }) => suggest?.includes(word)));
  }

  isFromPackage(name: string): boolean {
    return (
      !name.startsWith('-') && named(this.#own, name) === undefined && this.find(name) !== undefined
    );
  }

  /** Returns all usable commands, and the reasons why other declared commands were skipped. */
  list(): { readonly commands: readonly CommandEntry[]; readonly problems: readonly string[] } {
    const builtIn = this.#readBuiltIn();
    const thirdParty = this.#readThirdParty();
    return {
      commands: [...this.#own, ...builtIn.commands, ...thirdParty.commands],
      problems: [...builtIn.problems, ...thirdParty.problems],
    };
  }

  #readBuiltIn(): Contribution {
    if (this.#builtIn !== undefined) return this.#builtIn;
    const packages = this.#dependencies().flatMap(
      (name) => findDependency(this.#cliDir, name) ?? [],
    );
    const found = collect(packages, ['help', ...namesOf(this.#own)], loadBuiltIn);
    for (const { name, summary, group, packageName } of optionalCommands) {
      if (named([...found.commands, ...found.broken], name) !== undefined) continue;
      const message = `"tserf ${name}" needs the package ${packageName}`;
      const remedy = `install it alongside tserf: see ${docsLink('guides/install.md')}`;
      found.commands.push({ ...failing(name, summary, message, remedy), group });
    }
    this.#builtIn = found;
    return found;
  }

  #readThirdParty(): Contribution {
    if (this.#thirdParty !== undefined) return this.#thirdParty;
    const { commands, broken } = this.#readBuiltIn();
    const reserved = ['help', ...namesOf([...this.#own, ...commands, ...broken])];
    const dependencies = this.#dependencies();
    const packages = findSiblings(this.#cliDir).filter(({ name }) => !dependencies.includes(name));
    this.#thirdParty = collect(packages, reserved, loadThirdParty);
    return this.#thirdParty;
  }

  #dependencies(): readonly string[] {
    const manifest = JSON.parse(readFileSync(join(this.#cliDir, 'package.json'), 'utf8'));
    return Object.keys({ ...manifest.dependencies, ...manifest.peerDependencies });
  }
}

function collect(
  packages: readonly PackageLocation[],
  reserved: readonly string[],
  load: typeof loadBuiltIn,
): Contribution {
  const found: Contribution = { commands: [], broken: [], problems: [] };
  const claims = new Map<string, [Declaration, ...Declaration[]]>();
  for (const entry of packages.flatMap(readDeclarations)) {
    if ('problem' in entry) {
      found.problems.push(entry.problem);
      if (entry.name !== undefined)
        found.broken.push(failing(entry.name, '', entry.problem, 'update or fix the package'));
    } else if (reserved.includes(entry.name)) {
      found.problems.push(
        `the command "${entry.name}" of the package ${entry.owner.name} is ignored: a package cannot replace a built-in command`,
      );
    } else {
      claims.set(entry.name, [entry, ...(claims.get(entry.name) ?? [])]);
    }
  }
  for (const [name, declarations] of claims) {
    const [first] = declarations;
    if (declarations.length === 1) {
      found.commands.push({
        name,
        summary: first.summary,
        group: first.group,
        suggest: first.suggest,
        load: () => load(first),
      });
      continue;
    }
    // Disable the command rather than pick one package, so that a newly installed package cannot
    // silently take over a command.
    const owners = declarations.map(({ owner }) => owner.name).sort();
    const problem = `the command "${name}" is declared by several packages: ${owners.join(', ')}`;
    found.problems.push(problem);
    found.broken.unshift(failing(name, '', problem, 'uninstall all but one of them'));
  }
  return found;
}

function failing(name: string, summary: string, message: string, remedy: string): CommandEntry {
  return { name, summary, load: () => Promise.reject(new LoadError(message, remedy)) };
}

function named(entries: readonly CommandEntry[], name: string): CommandEntry | undefined {
  return entries.find((entry) => entry.name === name);
}

function namesOf(entries: readonly CommandEntry[]): readonly string[] {
  return entries.map(({ name }) => name);
}
