import { basename } from 'node:path';
import { byCodePoint } from '@tserf/core/internal';
import type { ConfigError, ConfigErrorCode } from '../../config/config-error.js';
import {
  type ConfigFormat,
  type ReadFile,
  readConfigFiles,
  temporaryPrefix,
} from '../../config/config-files.js';
import { diagnosticOf, originOf } from '../../config/layers.js';
import { loadablePlugins } from '../../handlers/check-settings.js';
import { mergeHandlerEntries } from '../../handlers/merge-entries.js';
import type { Settings, SettingsLayer } from './agent-config.js';
import { missingKeyProblems } from './check-gossip-key.js';
import { addressProblems, hostProblems } from './check-host.js';
import { type CheckOptions, roleWarnings, settingsProblems, warningsOf } from './check-settings.js';
import { checkState } from './check-state.js';
import { exposedSecrets } from './exposed-secrets.js';
import { handlersOf, joinLists, nodeOf } from './make-config.js';
import { agentFormat } from './read-layers.js';
import { unneededReferences } from './unneeded-references.js';
import { isAboutStandIn, knownSettings, mayBeAboutStandIn, unresolvedIn } from './unresolved.js';
import { refuseUntrusted } from './untrusted-files.js';

/** The result for one file. Each entry is a single line that starts with its location. */
export interface FileReport {
  readonly file: string;
  /** Problems that would prevent the agent from starting or from using a setting. */
  readonly problems: readonly string[];
  /** Problems that would not prevent the agent from starting. */
  readonly warnings: readonly string[];
  /**
   * The references that could not be resolved, and what the plugins say about the consequences of
   * their options. The latter have no location.
   */
  readonly notes: readonly string[];
  /** How many of the notes are about references. */
  readonly unresolvedCount: number;
  /**
   * With `isForOtherHost`: plugins and providers whose options were not checked, because they are
   * not installed here.
   */
  readonly unchecked: readonly string[];
}

export interface CheckFilesOptions {
  /**
   * The configuration is for another machine, so interfaces, addresses, host names and referenced
   * files are not checked, and no reference is resolved.
   */
  readonly isForOtherHost?: boolean;
  /**
   * The target machine has additional configuration files, so a missing setting that they may
   * provide, such as `operators`, is only a warning. Default: `isForOtherHost`.
   */
  readonly hasOtherFiles?: boolean;
  /** This process has the agent's user and environment, so an unresolved reference is a problem. */
  readonly isStrict?: boolean;
  /** A file to check as if it had been added to the configuration directory. */
  readonly newFile?: string | undefined;
  /** The agent's default for `data_dir`, if its environment differs from that of this process. */
  readonly defaultDataDir?: string | undefined;
}

interface Finding {
  readonly code: ConfigErrorCode;
  readonly file: string | undefined;
  readonly line: number;
  readonly text: string;
  /** Whether the cause may be that a reference has no value here. */
  readonly isDoubtful: boolean;
}

/**
 * Validates configuration files as an agent would, without starting one, and reports all errors.
 * Files are checked individually and then together as one configuration. Each plugin is loaded in a
 * worker thread to validate its options. If the configuration is valid and for this machine, the
 * plugins then check their state in `data_dir`, and the last report has their findings.
 *
 * @param paths Configuration files and directories.
 * @returns A report for each file, in the order in which an agent reads them.
 */
export async function checkConfigFiles(
  paths: readonly string[],
  options: CheckFilesOptions = {},
): Promise<FileReport[]> {
  const { isForOtherHost = false, hasOtherFiles = isForOtherHost, isStrict, newFile } = options;
  const format = agentFormat(isForOtherHost ? 'read' : 'check');
  const present = await readConfigFiles(paths, format);
  const read = newFile ? await withFile(present, newFile, format) : present;
  const files = read.map((file) => refuseUntrusted(file, 'check'));
  const layers = files.flatMap(({ layer }) => layer ?? []);
  const findings: Finding[] = [];
  // Check each file on its own, because an invalid value is an error even if a later file overrides
  // it.
  for (const layer of layers.length > 1 ? layers : []) {
    const own = await findingsOf([layer], { isForOtherHost, isPartial: true });
    findings.push(...own.filter(({ code }) => code !== 'MISSING_SETTING'));
  }
  // Don't report a missing setting if another file failed to decode, since that file may contain
  // it.
  const mayBeLost = ({ code, file }: Finding) =>
    code === 'MISSING_SETTING' && files.some((other) => other.error && other.file !== file);
  const together = await findingsOf(layers, { isForOtherHost });
  findings.push(...together.filter((finding) => !mayBeLost(finding)));
  findings.sort((a, b) => a.line - b.line);

  const kindOf = ({ code, isDoubtful }: Finding) => {
    if (isDoubtful) return 'doubt';
    if (code === 'NOT_INSTALLED' && isForOtherHost) return 'unchecked';
    return code === 'MISSING_SETTING' && hasOtherFiles ? 'warning' : 'problem';
  };
  const withOperators = layers.findLast(({ settings }) => settings.operators);
  const merged = mergeHandlerEntries(layers).layers;
  const roleProblems = isForOtherHost ? [] : await roleWarnings(merged, { isolatesPlugins: true });
  const withHandlers = layers.findLast(({ settings }) => settings.handlers);
  const loading = {
    node: nodeOf(merged),
    scope: 'all',
    isolatesPlugins: true,
    isForOtherHost,
  } as const;
  const { plugins } = await loadablePlugins(handlersOf(merged), loading);
  const notes = [...new Set(plugins.flatMap((plugin) => plugin.notes ?? []))];
  const unneeded = await unneededReferences(layers);
  const reports: FileReport[] = [];
  for (const { file, layer, error } of files) {
    const own = findings.filter((finding) => (finding.file ?? files.at(-1)?.file) === file);
    // Deduplicate, because some problems are found by two checks.
    const textsOf = (kind: ReturnType<typeof kindOf>) => [
      ...new Set(own.filter((finding) => kindOf(finding) === kind).map(({ text }) => text)),
    ];
    const missing = layer && isStrict ? unresolvedIn(layer, 'cannot be resolved', unneeded) : [];
    const unresolved = layer && !isStrict ? unresolvedIn(layer, 'was not checked') : [];
    reports.push({
      file,
      problems: [...(error?.problems ?? []), ...missing, ...textsOf('problem')],
      warnings: [
        ...(layer === undefined ? [] : await fileWarnings(file, layer, isForOtherHost)),
        ...(layer === withOperators ? roleProblems.map((text) => `${file}: ${text}`) : []),
        ...textsOf('warning').map(
          (text) => `${text}; another file on the target machine must provide this setting`,
        ),
        ...textsOf('doubt').map((text) => `${text}; the cause may be an unresolved reference`),
      ],
      notes: [...unresolved, ...(layer === withHandlers ? notes : [])],
      unresolvedCount: unresolved.length,
      unchecked: textsOf('unchecked').map((text) => `${text}; its options were not checked`),
    });
  }
  const last = reports.at(-1);
  if (isForOtherHost || last === undefined || reports.some(({ problems }) => problems.length > 0))
    return reports;
  const state = await checkState(merged, options.defaultDataDir);
  return reports.with(-1, {
    ...last,
    problems: state.problems,
    warnings: [...last.warnings, ...state.warnings],
    notes: [...last.notes, ...state.notes],
  });
}

/**
 * Inserts a file into the list in sorted order, replacing any file with the same name. A temporary
 * copy is sorted under the name of the file that it will replace.
 */
async function withFile(
  files: readonly ReadFile<Settings>[],
  path: string,
  format: ConfigFormat<Settings>,
): Promise<ReadFile<Settings>[]> {
  const name = basename(path).replace(temporaryPrefix, '');
  return [
    ...files.filter(({ file }) => byCodePoint(basename(file), name) < 0),
    ...(await readConfigFiles([path], format)),
    ...files.filter(({ file }) => byCodePoint(basename(file), name) > 0),
  ];
}

async function fileWarnings(file: string, layer: SettingsLayer, isForOtherHost: boolean) {
  const warnings = warningsOf(mergeHandlerEntries([layer]).layers);
  if (!isForOtherHost) warnings.push(...(await exposedSecrets(file, layer)));
  return warnings.map((text) => `${file}: ${text}`);
}

/** Finds all problems in the configuration that results from merging these layers. */
async function findingsOf(
  given: readonly SettingsLayer[],
  options: CheckOptions,
): Promise<Finding[]> {
  const { layers, conflicts } = mergeHandlerEntries(given);
  const settings = knownSettings(layers);
  const problems: ConfigError[] = [];
  for await (const problem of settingsProblems(layers, {
    ...options,
    scope: 'all',
    isolatesPlugins: true,
  })) {
    problems.push(problem);
  }
  await joinLists(layers, (problem) => problems.push(problem));
  problems.push(...(await addressProblems(settings)));
  problems.push(...(await missingKeyProblems(layers, options.isForOtherHost ?? false)));
  if (!options.isForOtherHost) problems.push(...(await hostProblems(settings)));
  return [
    ...conflicts.map((conflict) => findingOf(conflict, given)),
    ...problems
      .filter((problem) => !isAboutStandIn(problem, layers))
      .map((problem) => findingOf(problem, layers)),
  ];
}

function findingOf(error: ConfigError, layers: readonly SettingsLayer[]): Finding {
  const origin = error.path && originOf(layers, error.path);
  const place = origin?.type === 'file' ? origin : undefined;
  const text = diagnosticOf(error, layers);
  const isDoubtful = mayBeAboutStandIn(error, layers);
  return { code: error.code, file: place?.file, line: place?.at.line ?? 0, text, isDoubtful };
}
