// Lists the test files with their `@module-tag` comments. Vitest reads those too, but only to skip
// tests after it has loaded the file and all of its imports.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../build/setup.mjs';
import { runOf } from './runs.mjs';

/**
 * @typedef {object} TestFile
 * @property {string} path Relative to the repository, with forward slashes.
 * @property {string} source
 * @property {readonly string[]} tags The tags that apply to the whole file.
 */

/** @returns {TestFile[]} */
export function testFiles() {
  return ['packages', 'test', 'tools'].flatMap(testPathsIn).map(readTestFile);
}

/** @returns {TestFile} */
export function readTestFile(/** @type {string} */ path) {
  const source = readFileSync(join(root, path), 'utf8');
  return { path, source, tags: moduleTagsOf(source) };
}

export function moduleTagsOf(/** @type {string} */ source) {
  return Array.from(
    source.matchAll(/(?:\/\/|\*)\s*@module-tag\s+([\w/-]+)/g),
    ([, tag = '']) => tag,
  );
}

/** Returns the project of vitest.config.ts that runs a file. */
export function projectOf(/** @type {TestFile} */ { path, tags }) {
  if (!path.startsWith('test/')) return 'unit';
  if (tags.includes('serial')) return 'serial';
  return runOf(tags) === 'quick' || path.startsWith('test/serf/') ? 'light' : 'parallel';
}

/** @returns {string[]} */
function testPathsIn(/** @type {string} */ dir) {
  return readdirSync(join(root, dir), { withFileTypes: true }).flatMap((entry) => {
    const path = `${dir}/${entry.name}`;
    if (!entry.isDirectory()) return /\.test\.tsx?$/.test(path) ? [path] : [];
    return ['dist', 'fixtures', 'node_modules'].includes(entry.name) ? [] : testPathsIn(path);
  });
}
