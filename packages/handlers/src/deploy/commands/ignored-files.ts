import { spawnSync } from 'node:child_process';
import { existsSync, realpathSync } from 'node:fs';
import { dirname, join, relative, sep } from 'node:path';
import { systemErrorText } from '@tserf/agent/experimental';
import { groupBy } from '../../shared/group-by.js';

/** How Git regards a file that it ignores, or why it couldn't be asked about it. */
export type GitVerdict =
  | { readonly type: 'ignored' | 'build-output' }
  | { readonly type: 'unknown'; readonly reason: string };

/** Build tools write to directories with these names. */
const buildDir =
  /^(_?build|dist(-[\w-]+)?|out|\.?output|target|bin|obj|lib|publish|_*generated_*|\.(next|nuxt|svelte-kit|build))$/;

/** Git is asked about this made-up file to find out whether it ignores everything in a directory. */
const anyFile = 'tserf-any-file';

/**
 * Asks Git about some files of a directory. The result leaves out those that it tracks or would track,
 * and those that are in no checkout.
 *
 * @param paths Relative to `source`, with forward slashes.
 */
export function askGit(source: string, paths: readonly string[]): Map<string, GitVerdict> {
  const verdicts = new Map<string, GitVerdict>();
  if (paths.length === 0) return verdicts;
  const root = realpathSync(source);
  const checkoutOf = checkoutFinder();
  // A submodule has its own index and rules.
  for (const [checkout, own] of groupBy(
    paths,
    (path) => checkoutOf(dirname(join(root, path))) ?? '',
  )) {
    if (checkout === '') continue;
    const inCheckout = (path: string) => relative(checkout, path).replaceAll(sep, '/');
    const files = own.map((path) => {
      const file = inCheckout(join(root, path));
      return { path, file, probes: buildProbes(file, inCheckout(root)) };
    });
    try {
      const ignored = ignoredIn(
        checkout,
        files.flatMap(({ file, probes }) => [file, ...probes]),
      );
      for (const { path, file, probes } of files) {
        const isBuilt = probes.some((probe) => ignored.has(probe));
        if (ignored.has(file)) verdicts.set(path, { type: isBuilt ? 'build-output' : 'ignored' });
      }
    } catch (error) {
      for (const path of own)
        verdicts.set(path, { type: 'unknown', reason: systemErrorText(error) });
    }
  }
  return verdicts;
}

/** A file is build output if Git ignores all of a build directory above it, or of the source itself. */
function buildProbes(file: string, source: string): string[] {
  const names = file.split('/').slice(0, -1);
  return names.flatMap((name, index) => {
    const dir = names.slice(0, index + 1).join('/');
    return buildDir.test(name) || dir === source ? `${dir}/${anyFile}` : [];
  });
}

function ignoredIn(checkout: string, paths: readonly string[]): Set<string> {
  const tracked = new Set(git(checkout, ['ls-files', '-z']));
  // The prefix keeps Git from reading a leading colon as magic.
  const untracked = [...new Set(paths)].flatMap((path) => (tracked.has(path) ? [] : `./${path}\0`));
  // With the index, Git would search all of it again for each path.
  const ignored = git(
    checkout,
    ['check-ignore', '--no-index', '--stdin', '-z'],
    untracked.join(''),
  );
  return new Set(ignored.map((path) => path.slice('./'.length)));
}

function git(cwd: string, args: readonly string[], input = ''): string[] {
  const options = { cwd, input, encoding: 'utf8', maxBuffer: 2 ** 28 } as const;
  const { error, status, stdout, stderr } = spawnSync('git', args, options);
  // `check-ignore` exits with 1 if it has found nothing.
  if (status === 0 || (status === 1 && stderr === '')) return stdout.split('\0').slice(0, -1);
  throw new Error(stderr?.split('\n')[0] || `cannot run git: ${systemErrorText(error)}`);
}

/** Returns a function that finds the top of the checkout that a directory is in. */
function checkoutFinder(): (dir: string) => string | undefined {
  const known = new Map<string, string | undefined>();
  return function find(dir): string | undefined {
    if (known.has(dir)) return known.get(dir);
    const above = () => (dirname(dir) === dir ? undefined : find(dirname(dir)));
    known.set(dir, existsSync(join(dir, '.git')) ? dir : above());
    return known.get(dir);
  };
}
