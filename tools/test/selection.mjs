// Turns the arguments of `npm test` into the files to run.
import { relative, resolve, sep } from 'node:path';
import { parseArgs } from 'node:util';
import { root } from '../build/setup.mjs';
import { loads, runs } from './runs.mjs';

export const usage = `Usage: npm test -- [--quick | --ci | --nightly | --weekly] [OPTION...] [PATH...]

Without arguments, runs the quick tests. A PATH is a test file or a directory, and
selects all of its tests, unless a flag limits them to one run.

  --exclude=PATH   Leave out a file or a directory.
  -t PATTERN       Run only the tests whose names match.
  --list           List the files and their tags instead of running them.`;

export class UsageError extends Error {}

/**
 * @param {string[]} args
 * @param {readonly import('./test-files.mjs').TestFile[]} all
 * @param {string} cwd What the paths are relative to.
 * @throws {UsageError} If an argument is unknown, or selects nothing.
 */
export function select(args, all, cwd) {
  const { values, positionals } = parse(args);
  const [named, other] = runs.filter((run) => run in values);
  if (other !== undefined) throw new UsageError(`--${named} and --${other} cannot be combined`);
  const run = named ?? (positionals.length === 0 ? 'quick' : undefined);

  const filesIn = (/** @type {string} */ argument) => {
    const wanted = relative(root, resolve(cwd, argument)).replaceAll(sep, '/');
    const found = all.filter(({ path }) => wanted === '' || `${path}/`.startsWith(`${wanted}/`));
    if (found.length === 0)
      throw new UsageError(
        `${argument} is neither a test file nor a directory with tests (*.test.ts in packages, test or tools)`,
      );
    return found;
  };
  const isLoaded = (/** @type {(typeof all)[number]} */ file) =>
    run === undefined || loads(run, file);
  const unused = positionals.find((argument) => !filesIn(argument).some(isLoaded));
  if (unused !== undefined)
    throw new UsageError(
      `${unused} has no tests for --${run}; without that flag, all of its tests run`,
    );
  const included = new Set(positionals.length > 0 ? positionals.flatMap(filesIn) : all);
  const excluded = new Set(values.exclude?.flatMap(filesIn));
  const candidates = [...included].filter((file) => !excluded.has(file));
  const files = candidates.filter(isLoaded);
  if (files.length === 0) throw new UsageError(`no tests match ${args.join(' ')}`);
  return {
    files,
    /** The files in the given paths, whichever run they belong to. */
    candidates,
    /** Tests that belong to a later run than this one are left out. */
    lastRun: run ?? 'weekly',
    namePattern: values.name?.join('|'),
    onlyLists: values.list === true,
  };
}

function parse(/** @type {string[]} */ args) {
  const flag = /** @type {const} */ ({ type: 'boolean' });
  try {
    return parseArgs({
      args,
      allowPositionals: true,
      options: {
        quick: flag,
        ci: flag,
        nightly: flag,
        weekly: flag,
        list: flag,
        exclude: { type: 'string', multiple: true },
        name: { type: 'string', short: 't', multiple: true },
      },
    });
  } catch (cause) {
    throw new UsageError(cause.message, { cause });
  }
}
