import { existsSync, readdirSync } from 'node:fs';
import { docsLink, errorCode, nearestWord } from '@tserf/core/internal';
import { resolve as resolveModule } from 'import-meta-resolve';
import { trustedParentUrl } from '../system/installation.js';

const packageName = '@tserf/handlers';

interface BuiltInHint {
  readonly text: string;
  /** False if `use` may also be another package, which is only missing on this machine. */
  readonly isCertain: boolean;
}

/**
 * Says what to write in place of a package name that has led to no plugin. It never advises
 * installing that name, which anyone could have published.
 */
export function builtInHint(use: string, dir: string): BuiltInHint {
  const names = builtInNames(dir);
  const typed = use.replace(/^(@?tserf\/)?(handlers?\/)?/, '');
  const meant = typed.includes('/') ? undefined : nearestWord(typed, names);
  if (meant !== undefined)
    return {
      text: `did you mean "${packageName}/${meant}"?`,
      isCertain: lettersOf(typed) === lettersOf(meant),
    };
  const choice =
    names.length > 0
      ? `with one of ${names.join(', ')}`
      : `and see ${docsLink('guides/install.md')} for that package`;
  return {
    text: `for a file, write ./FILE; for a built-in plugin, write "${packageName}/NAME" ${choice}`,
    isCertain: false,
  };
}

/** Lists the plugins without importing them. There are none if the package is not installed. */
function builtInNames(dir: string): readonly string[] {
  const from = trustedParentUrl(packageName, dir);
  return namesFrom(import.meta.url) ?? (from === undefined ? [] : (namesFrom(from) ?? []));
}

function namesFrom(parentUrl: string): readonly string[] | undefined {
  const urlOf = (name: string) => new URL(resolveModule(`${packageName}/${name}`, parentUrl));
  try {
    // The package maps any name to a module in a directory of that name, even if there is none.
    return readdirSync(new URL('..', urlOf('any'))).filter((name) => existsSync(urlOf(name)));
  } catch (error) {
    if (errorCode(error) === undefined) throw error;
    return undefined;
  }
}

function lettersOf(name: string): string {
  return name.toLowerCase().replaceAll(/[-_]/g, '');
}
