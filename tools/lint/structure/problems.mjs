import { boundaryProblems, looseFileProblems } from './boundaries.mjs';
import { cycleProblems } from './cycles.mjs';
import { pluginNameProblems } from './plugin-names.mjs';
import { parseSource } from './source.mjs';

/**
 * Checks the structure of the repository.
 *
 * @param {readonly string[]} files All paths, relative to its root.
 * @param {(file: string) => string} read
 * @returns {string[]} A message for each violation.
 */
export function structureProblems(files, read) {
  const parse = (pattern) =>
    files.filter((file) => pattern.test(file)).map((file) => parseSource(file, read(file)));
  const namesIn = (pattern) => files.flatMap((file) => pattern.exec(file)?.[1] ?? []);
  const sources = parse(/^packages\/[^/]+\/src\/.*\.tsx?$/);
  const examples = parse(/^examples\/.*\.m?[jt]s$/);
  const plugins = namesIn(/^packages\/handlers\/src\/([^/]+)\/index\.ts$/);
  const manifests = new Map(
    namesIn(/^packages\/([^/]+)\/package\.json$/).map((name) => [
      name,
      JSON.parse(read(`packages/${name}/package.json`)),
    ]),
  );
  return [
    ...cycleProblems(sources),
    ...sources.flatMap((source) => looseFileProblems(source, manifests)),
    ...[...sources, ...examples].flatMap(boundaryProblems),
    ...sources.flatMap((source) => pluginNameProblems(source, plugins)),
  ];
}
