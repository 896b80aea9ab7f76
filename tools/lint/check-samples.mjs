// Checks that the samples of released commits are as they were recorded. It reads neither tags nor
// history, so it also works in a shallow clone.
import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { root } from '../build/setup.mjs';

export const samplesDir = join(root, 'packages/handlers/test/formats/recorded');

/**
 * @param {string} dir
 * @param {readonly { commit: string, samples: string }[]} releases
 */
export function sampleProblems(dir, releases) {
  const expected = ['current', ...releases.map(({ commit }) => commit)];
  const unlisted = readdirSync(dir).filter((name) => !expected.includes(name));
  const changed = releases.filter(({ commit, samples }) => digestOf(join(dir, commit)) !== samples);
  return [
    ...unlisted.map(
      (name) => `${join(dir, name)} belongs to no commit in tools/release/released-commits.mjs`,
    ),
    ...changed.map(
      ({ commit }) =>
        `${join(dir, commit)}: a file was changed, added or removed, but the commit is released; restore its samples, and make the code read them`,
    ),
  ];
}

/** Hashes the names and the contents of a directory's files. */
export function digestOf(/** @type {string} */ dir) {
  const names = existsSync(dir) ? readdirSync(dir).sort() : [];
  const lines = names.map((name) => {
    const path = join(dir, name);
    return `${statSync(path).isFile() ? sha256(readFileSync(path)) : 'directory'}  ${name}\n`;
  });
  return sha256(lines.join(''));
}

function sha256(/** @type {string | Buffer} */ content) {
  return createHash('sha256').update(content).digest('hex');
}
