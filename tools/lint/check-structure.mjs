// Checks import direction, package boundaries, and that plugin hosts don't refer to specific
// plugins.
//
// Usage: node tools/lint/check-structure.mjs [PATH ...]
// If paths are given, only problems that mention one of them are reported.
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { structureProblems } from './structure/problems.mjs';

const paths = process.argv.slice(2);
const files = execFileSync(
  'git',
  ['ls-files', '-z', '--cached', '--others', '--exclude-standard'],
  {
    encoding: 'utf8',
  },
)
  .split('\0')
  .filter((file) => existsSync(file));

const problems = structureProblems(files, (file) => readFileSync(file, 'utf8')).filter(
  (problem) => paths.length === 0 || paths.some((path) => problem.includes(path)),
);
for (const problem of problems) console.error(problem);
process.exitCode = problems.length > 0 ? 1 : 0;
