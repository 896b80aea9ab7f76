// Finds broken Markdown links and broken references to docs/internals/protocol.
import { existsSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

const protocolDir = 'docs/internals/protocol';

/**
 * Returns a message for each broken reference in `text`, the content of `file`. Checks Markdown
 * links to files and headings, and citations such as `protocol/serf §13.2` or `protocol/membership
 * M25` in any file.
 */
export function deadReferences(file, text) {
  const found = protocolReferences(text);
  if (file.endsWith('.md')) {
    const prose = withoutCode(text);
    found.push(...links(file, prose));
    if (dirname(file) === protocolDir) found.push(...referencesOfPage(file, prose));
  }
  return found.map((reference) => `${file}: ${reference} does not exist`);
}

/**
 * Yields the references to protocol pages in a text. A reference may wrap onto the next line of a
 * comment.
 */
function* protocolItems(text) {
  const references = /\bprotocol\/([a-z-]+)((?:,?[\s*/]+(?:§\d+(?:\.\d+)*|[MWS]\d+\b))+)/g;
  for (const [, page, items] of text.matchAll(references)) {
    for (const [item] of items.matchAll(/§[\d.]*\d|[MWS]\d+/g)) yield { page, item };
  }
}

function protocolReferences(text) {
  return [...protocolItems(text)]
    .filter(({ page, item }) => !itemsOf(page).has(item))
    .map(({ page, item }) => `protocol/${page} ${item}`);
}

/** Within docs/internals/protocol, `§7` refers to the same page and `serf §7` to another one. */
function referencesOfPage(file, prose) {
  const own = basename(file, '.md');
  return [...prose.matchAll(/(?:\b([a-z-]+)\s)?§(\d+(?:\.\d+)*)/g)]
    .map(([, word = '', section]) => ({ page: pageExists(word) ? word : own, item: `§${section}` }))
    .filter(({ page, item }) => !itemsOf(page).has(item))
    .map(({ page, item }) => `${page} ${item}`);
}

function links(file, prose) {
  return [...prose.matchAll(/\]\(([^()\s]+)\)/g)]
    .map(([, target]) => target)
    .filter((target) => !/^[a-z]+:/.test(target))
    .filter((target) => {
      const [path, heading] = target.split('#');
      const linked = path === '' ? file : join(dirname(file), path);
      if (!existsSync(linked)) return true;
      return heading !== undefined && !anchorsOf(linked).has(heading);
    });
}

const pageExists = (page) => page !== '' && existsSync(`${protocolDir}/${page}.md`);

/** The sections (`§7.2`) and numbered table rows (`M25`) of a page. */
const itemsOf = memoize((page) => {
  if (!pageExists(page)) return new Set();
  const text = readFileSync(`${protocolDir}/${page}.md`, 'utf8');
  const sections = [...text.matchAll(/^#+ (\d+(?:\.\d+)*)/gm)].map(([, section]) => `§${section}`);
  const rows = [...text.matchAll(/^\| ([MWS]\d+) \|/gm)].map(([, row]) => row);
  return new Set([...sections, ...rows]);
});

/** The anchors that GitHub generates for a Markdown file's headings. */
const anchorsOf = memoize((file) => {
  const anchors = new Set();
  for (const [, heading] of withoutCodeBlocks(readFileSync(file, 'utf8')).matchAll(/^#+ (.*)$/gm)) {
    const anchor = heading
      .replace(/\[([^\]]*)\]\([^)]*\)/g, '$1')
      .trim()
      .toLowerCase()
      .replace(/[^\p{L}\p{N}\s_-]/gu, '')
      .replace(/\s/g, '-');
    let unique = anchor;
    for (let count = 1; anchors.has(unique); count += 1) unique = `${anchor}-${count}`;
    anchors.add(unique);
  }
  return anchors;
});

const withoutCodeBlocks = (text) => text.replace(/^( *)```[\s\S]*?^\1```/gm, '');
/** A code span ends with its paragraph or table row, so a stray backtick can't hide later links. */
const withoutCode = (text) => withoutCodeBlocks(text).replace(/`(?:[^`\n]|\n(?![\n|]))*`/g, '');

function memoize(compute) {
  const results = new Map();
  return (key) => {
    if (!results.has(key)) results.set(key, compute(key));
    return results.get(key);
  };
}
