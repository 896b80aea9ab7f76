// Decides which tests belong to which run. A test declares its run with a Vitest tag, and one
// without such a tag belongs to `quick`. See docs/internals/testing.md.

/** From the most frequent run to the least frequent. */
export const runs = /** @type {const} */ (['quick', 'ci', 'nightly', 'weekly']);

/** @typedef {(typeof runs)[number]} Run */

/** Returns the run of a test or a file. If its tags name several, the least frequent one counts. */
export function runOf(/** @type {readonly string[]} */ tags) {
  return runs.findLast((run) => tags.includes(run)) ?? 'quick';
}

export function isAfter(/** @type {Run} */ run, /** @type {Run} */ other) {
  return runs.indexOf(run) > runs.indexOf(other);
}

/**
 * Whether a run loads a file. `ci` includes `quick`. The scheduled runs load only the files that
 * have tests of their own, but run the earlier tests in them too, since tests may build on each
 * other.
 *
 * @param {Run} run
 * @param {Pick<import('./test-files.mjs').TestFile, 'tags' | 'source'>} file
 */
export function loads(run, { tags, source }) {
  if (isAfter(runOf(tags), run)) return false;
  if (!isAfter(run, 'ci')) return true;
  return tags.includes(run) || new RegExp(`\\btags\\b.*'${run}'`).test(source);
}

/**
 * Files are selected by their text, before Vitest evaluates it. Given the tags that a test has turned
 * out to have, returns what that selection has missed, if anything.
 *
 * @param {readonly string[]} testTags
 * @param {Pick<import('./test-files.mjs').TestFile, 'tags' | 'source'>} file
 */
export function tagProblem(testTags, file) {
  const run = runOf(testTags);
  if (!loads(run, file)) return `the ${run} run cannot find it: write tags: ['${run}'] on one line`;
  const misplaced = testTags.find((tag) => ![...runs, ...file.tags].includes(tag));
  return misplaced && `${misplaced} applies to a whole file: declare it as a module tag`;
}
