// The README.md of each part is both its table of contents on GitHub and the source of its sidebar.
import { readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { root } from '../../../tools/build/setup.mjs';
import { apiPages, routes } from './pages.mjs';

const read = (file) => readFileSync(join(root, file), 'utf8');
const linkTo = (file) => `/${routes.get(file).replace(/(index)?\.md$/, '')}`;
const listed = new Set(['docs/site/index.md']);

export const sidebar = {
  '/guides/': [...groupsOf('docs/guides/README.md'), groupOf('Examples', 'guides/examples/')],
  '/plugins/': [{ ...groupOf('Plugins', 'plugins/'), collapsed: undefined }],
  '/reference/': [
    groupOf('Commands', 'reference/cli/'),
    { text: 'API', collapsed: true, items: apiPages.map(itemOf) },
    ...groupsOf('docs/reference/README.md'),
  ],
  '/internals/': groupsOf('docs/internals/README.md'),
};

const unlisted = [...routes.keys()].filter((file) => !listed.has(file));
if (unlisted.length > 0)
  throw new Error(`Add these pages to the README.md of their part: ${unlisted.join(', ')}`);

/** One group for each section of `index`, with the links that start its list items. */
function groupsOf(index) {
  listed.add(index);
  const [, ...sections] = read(index).split(/^## /m);
  return sections.map((section) => ({
    text: section.slice(0, section.indexOf('\n')),
    items: [...section.matchAll(/^- \[(.*?)\]\((.*?)\)/gm)].map(([, text, target]) => {
      const file = posix.join(posix.dirname(index), target);
      if (!routes.has(file)) throw new Error(`${index} lists ${target}, which is not a page`);
      listed.add(file);
      return { text, link: linkTo(file) };
    }),
  }));
}

/** A collapsed group with all pages in a directory of the site, starting with its index. */
function groupOf(text, dir) {
  const files = [...routes].filter(([, route]) => route.startsWith(dir));
  const isIndex = ([, route]) => route === `${dir}index.md`;
  const overview = files.filter(isIndex).map(([file]) => ({ ...itemOf(file), text: 'Overview' }));
  const others = files.filter((entry) => !isIndex(entry)).map(([file]) => itemOf(file));
  return { text, collapsed: true, items: [...overview, ...others] };
}

function itemOf(file) {
  listed.add(file);
  const [, title] = /^# (.*)$/m.exec(read(file));
  return { text: title.replaceAll('`', ''), link: linkTo(file) };
}
