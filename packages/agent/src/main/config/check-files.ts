import { basename } from 'node:path';
import { byCodePoint } from '@tserf/core/internal';
import { needsClusterName, needsOperators } from '../../auth/operators/check-settings.js';
import type { ConfigError } from '../../config/config-error.js';
import { draftPrefix, type ReadFile, readConfigFiles } from '../../config/config-files.js';
import { mergeLayers, originOf } from '../../config/layers.js';
import { type Origin, originText } from '../../config/origin.js';
import type { Settings, SettingsLayer } from './agent-config.js';
import { addressProblems, hostProblems } from './check-host.js';
import { type CheckOptions, settingsProblems, warningsOf } from './check-settings.js';
import { exposedSecrets } from './exposed-secrets.js';
import { joinLists } from './make-config.js';
import { agentFormat } from './read-layers.js';

/** The result for one file. */
export interface FileReport {
  readonly file: string;
  /** Each is one line, with its place. An agent would not start, or could not use the setting. */
  readonly problems: readonly string[];
  /** An agent would start nevertheless. */
  readonly warnings: readonly string[];
}

/**
 * Checks configuration files as an agent does, without starting one, and continues after a mistake. Files that have no
 * problem are then checked together, as one configuration; its problems are reported for the last file.
 * `newFile` is checked as if it had been copied among them.
 */
export async function checkConfigFiles(
  paths: readonly string[],
  {
    newFile,
    ...options
  }: Pick<CheckOptions, 'isElsewhere'> & { newFile?: string | undefined } = {},
): Promise<FileReport[]> {
  const reports: FileReport[] = [];
  const layers: SettingsLayer[] = [];
  const present = await readConfigFiles(paths, agentFormat);
  const files = newFile ? await withFile(present, newFile) : present;
  // Another file may have these settings. The check of all files together decides.
  const isOwn = (problem: string) =>
    files.length < 2 || ![needsOperators, needsClusterName].some((text) => problem.includes(text));
  for (const { file, layer, error } of files) {
    const problems = layer === undefined ? [] : await problemsOf([layer], options);
    const warnings = layer === undefined ? [] : await warningsOf([layer], options);
    if (layer !== undefined && !options.isElsewhere)
      warnings.push(...(await exposedSecrets(file, layer.settings)));
    reports.push({
      file,
      problems: [...(error?.problems ?? []), ...problems.filter(isOwn)],
      warnings: warnings.map((text) => `${file}: ${text}`),
    });
    if (layer !== undefined) layers.push(layer);
  }
  const last = reports.at(-1);
  const areAllFine = reports.every(({ problems }) => problems.length === 0);
  if (last === undefined || !areAllFine || layers.length < 2) return reports;
  return [...reports.slice(0, -1), { ...last, problems: await problemsOf(layers, options) }];
}

/** Puts a file where its name belongs, in place of one with the same name. A draft has the name of its target. */
async function withFile(
  files: readonly ReadFile<Settings>[],
  path: string,
): Promise<ReadFile<Settings>[]> {
  const name = basename(path).replace(draftPrefix, '');
  return [
    ...files.filter(({ file }) => byCodePoint(basename(file), name) < 0),
    ...(await readConfigFiles([path], agentFormat)),
    ...files.filter(({ file }) => byCodePoint(basename(file), name) > 0),
  ];
}

/** All problems of the merged layers, each with its place in front, as compilers print them. */
async function problemsOf(
  layers: readonly SettingsLayer[],
  { isElsewhere = false }: CheckOptions,
): Promise<string[]> {
  const settings = mergeLayers(layers);
  const problems: ConfigError[] = [];
  for await (const problem of settingsProblems(layers, { isElsewhere, isolatesPlugins: true })) {
    problems.push(problem);
  }
  await joinLists(layers, (problem) => problems.push(problem), isElsewhere);
  problems.push(...(await addressProblems(settings)));
  if (!isElsewhere) problems.push(...(await hostProblems(settings)));
  const lines = problems
    .map(({ message, path }) => ({ message, origin: path && originOf(layers, path) }))
    .sort((a, b) => lineOf(a.origin) - lineOf(b.origin))
    .map(({ message, origin }) => (origin ? `${originText(origin)}: ${message}` : message));
  // Some are found by two checks.
  return [...new Set(lines)];
}

function lineOf(origin: Origin | undefined): number {
  return origin?.type === 'file' ? origin.at.line : 0;
}
