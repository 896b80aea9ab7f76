import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { showValue } from '@tserf/command';
import { decodeText, errorText } from '@tserf/core/internal';
import type { PackageLocation } from './locations.js';

/** The pattern that command names must match. */
export const commandName = /^[a-z][a-z0-9-]{0,31}$/;

/** An entry of `tserf.commands` in a package.json. See docs/guides/writing-commands.md. */
export interface Declaration {
  readonly name: string;
  readonly summary: string;
  /** Its heading in `tserf --help`. */
  readonly group: string | undefined;
  /** The subcommands to suggest when one is typed without this command. */
  readonly suggest: readonly string[];
  /** What to import, such as `@acme/backup/commands`. */
  readonly specifier: string;
  readonly owner: PackageLocation;
}

/** Why a package.json, or one of its commands, cannot be used. */
export interface ManifestProblem {
  /** Absent when the problem affects the whole file. */
  readonly name?: string;
  readonly problem: string;
}

/** Reads the commands that a package declares, without running any of its code. */
export function readDeclarations(
  owner: PackageLocation,
): readonly (Declaration | ManifestProblem)[] {
  const file = join(owner.dir, 'package.json');
  let manifest: unknown;
  try {
    const text = decodeText(readFileSync(file), 'none');
    // Most packages are unrelated to tserf, so don't report errors in their manifests.
    if (!text.includes('"tserf"')) return [];
    manifest = JSON.parse(text);
  } catch (error) {
    return [{ problem: `${file}: ${errorText(error)}` }];
  }
  if (!isObject(manifest) || manifest['tserf'] === undefined) return [];
  const { tserf, exports } = manifest;
  if (!isObject(tserf)) return [{ problem: `${file}: "tserf" must be an object` }];
  const { commands = {} } = tserf;
  if (!isObject(commands))
    return [{ problem: `${file}: "tserf.commands" must be an object with a key for each command` }];

  return Object.entries(commands).map(([name, entry]) => {
    const invalid = (reason: string) => ({
      name,
      problem: `${file}: command ${JSON.stringify(name)}: ${reason}`,
    });
    if (!commandName.test(name))
      return invalid(
        'the name must be up to 32 lowercase letters, digits and "-", starting with a letter',
      );
    if (!isObject(entry)) return invalid('expected an object with "summary" and "export"');
    const { summary, group, suggest = [], export: subpath } = entry;
    if (typeof summary !== 'string' || summary === '')
      return invalid('"summary" must be a line of text');
    if (group !== undefined && (typeof group !== 'string' || group === ''))
      return invalid('"group" must be a line of text');
    if (!Array.isArray(suggest) || suggest.some((each) => typeof each !== 'string'))
      return invalid('"suggest" must be a list of subcommands');
    if (typeof subpath !== 'string' || !isSubpath(subpath) || !exports)
      return invalid(
        '"export" must be a subpath in the package\'s "exports", such as "./commands"',
      );
    return {
      name,
      summary: showValue(summary),
      group: group && showValue(group),
      suggest,
      specifier: owner.name + subpath.slice(1),
      owner,
    };
  });
}

/** Accepts `.`, or `./a/b` with no segment that could escape into another package. */
function isSubpath(subpath: string): boolean {
  const [first, ...segments] = subpath.split('/');
  return (
    first === '.' && segments.every((each) => /^\w[\w.-]*$/.test(each) && each !== 'node_modules')
  );
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
