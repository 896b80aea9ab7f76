import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../../../tools/build/setup.mjs';

/** Where a file of the repository appears on the site. The first match wins. */
const rules = [
  [/^docs\/site\/index\.md$/, 'index.md'],
  [/^docs\/site\/api\/(.*)$/, 'reference/api/$1'],
  [/^docs\/(.*)$/, '$1'],
  [/^packages\/([^/]+)\/README\.md$/, 'reference/packages/$1.md'],
  [/^examples\/README\.md$/, 'guides/examples/index.md'],
  [/^examples\/([^/]+)\/README\.md$/, 'guides/examples/$1.md'],
  [/^CONTRIBUTING\.md$/, 'internals/contributing.md'],
  [/^packages\/cli\/CHANGELOG\.md$/, 'reference/changelog.md'],
  [/^SECURITY\.md$/, 'internals/security-policy.md'],
];

/** Markdown files that Git doesn't ignore, including new ones. */
const sources = execFileSync('git', ['ls-files', '-co', '--exclude-standard', '*.md'], {
  cwd: root,
  encoding: 'utf8',
})
  .trim()
  .split('\n');

/** Sorts the overview first, and each package before its other entry points. */
const stem = (name) => name.replace(/(README)?\.md$/, '');

/** The pages that `api.mjs` has generated. */
export const apiPages = readdirSync(join(root, 'docs/site/api'))
  .sort((a, b) => stem(a).localeCompare(stem(b)))
  .map((name) => `docs/site/api/${name}`);

/** The path of each page on the site, by its path in the repository. */
export const routes = new Map(
  [...sources, ...apiPages].flatMap((file) => {
    const rule = rules.find(([pattern]) => pattern.test(file));
    return rule ? [[file, file.replace(...rule).replace('README.md', 'index.md')]] : [];
  }),
);

export const excluded = ['**/tmp/**', ...sources.filter((file) => !routes.has(file))];
