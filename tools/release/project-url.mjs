// `repository` in the root package.json is the source of truth for the project's URL. The package
// manifests, the installer and the core contain copies, which `node tools/release/project-url.mjs` updates.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageDirNames, root } from '../build/setup.mjs';

const read = (file) => readFileSync(join(root, file), 'utf8');

export const projectUrl = JSON.parse(read('package.json')).repository;

const copies = [
  ...packageDirNames().map((name) => ({
    file: `packages/${name}/package.json`,
    pattern: /(?<="url": "git\+).*(?=\.git")/,
  })),
  { file: 'packaging/install.sh', pattern: /(?<=^release=).*(?=\/releases\/)/m },
  { file: 'packages/core/src/common/release.ts', pattern: /(?<=^const projectUrl = ').*(?=')/m },
];

/**
 * Checks how `file` uses the project's URL. Returns a message, or `undefined` if there is no
 * problem.
 */
export function projectUrlProblem(file, text) {
  const copy = copies.find((candidate) => candidate.file === file);
  if (copy !== undefined) {
    if (copy.pattern.exec(text)?.[0] === projectUrl) return undefined;
    return `${file} has an outdated project URL; run node tools/release/project-url.mjs`;
  }
  if (file === 'package.json' || !text.includes(projectUrl)) return undefined;
  return `${file} contains the project URL, which is not published yet; use a relative path`;
}

if (process.argv[1] === import.meta.filename) {
  for (const { file, pattern } of copies)
    writeFileSync(join(root, file), read(file).replace(pattern, projectUrl));
}
