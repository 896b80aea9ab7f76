import { resolve } from 'node:path';
import {
  Document,
  isMap,
  isScalar,
  isSeq,
  type Node,
  type Pair,
  type Scalar,
  type ScalarTag,
} from 'yaml';
import { located, originOf, sourceOf } from '../../config/layers.js';
import { originText } from '../../config/origin.js';
import { redacted } from '../../config/reference-mistakes.js';
import { referenceOf } from '../../config/references.js';
import type { SettingPath } from '../../config/setting.js';
import { type HandlerConfig, isPlugin } from '../../handlers/handler-config.js';
import { mismatchOf, selectionOf } from '../../handlers/select-handlers.js';
import { maskSecrets } from '../../node/provider-address.js';
import type { AgentConfig, SettingsLayer } from './agent-config.js';
import { type SettingKey, settingRows } from './agent-config.js';
import { settingsProblems } from './check-settings.js';
import { effectiveSettings, handlerEntry, type SettingValue } from './effective-settings.js';
import type { AgentFlags } from './flags.js';
import { readLayers } from './read-layers.js';
import { resolveLayers } from './resolve-config.js';
import { hasUnresolved, mayBeAboutStandIn, unresolvedIn } from './unresolved.js';

export interface ShowOptions {
  readonly format: 'yaml' | 'json';
  /** If false, keys, tokens and plugin options are redacted. */
  readonly showsSecrets: boolean;
  /** Called with each warning. */
  readonly notice: (line: string) => void;
}

/**
 * Formats the configuration that an agent would use with these flags, annotating each value with
 * its origin: a file location, a flag or the default. With its secrets, the YAML output is a
 * valid configuration file. A reference that cannot be resolved is shown as it is written.
 *
 * @throws {ConfigError} If the configuration is invalid.
 */
export async function showConfig(flags: AgentFlags, options: ShowOptions): Promise<string> {
  const layers = await readLayers(flags, 'check');
  for (const line of layers.flatMap((layer) => unresolvedIn(layer, 'was not resolved')))
    options.notice(`note: ${line}`);
  const config = await resolveLayers(layers, options.notice);
  for await (const problem of settingsProblems(layers)) {
    if (mayBeAboutStandIn(problem, layers)) continue;
    options.notice(
      `An agent would not start with this configuration: ${located(problem, layers).message}`,
    );
  }
  const settings = new Map(effectiveSettings(config));
  for (const [key, { isSecret }] of settingRows) {
    if (isSecret && !options.showsSecrets && settings.get(key) !== '') settings.set(key, redacted);
  }
  if (!options.showsSecrets) {
    settings.set('start_join', config.startJoin.map(maskSecrets));
    settings.set('retry_join', config.retryJoin.map(maskSecrets));
  }
  const shown = await entriesOfNode(config, layers, options.notice);
  settings.set(
    'handlers',
    shown.map(({ config }) => shownHandler(config, options.showsSecrets)),
  );
  const pathOf = (path: SettingPath): SettingPath => {
    const [key, index, ...steps] = path;
    return (key === 'handlers' && shown[Number(index)]?.pathTo(steps)) || path;
  };
  const referenceAt = (path: SettingPath) => referenceOf(sourceOf(layers, pathOf(path)));
  for (const [key, value] of settings) settings.set(key, withUnresolved(value, [key], referenceAt));
  const origins = originsOf(settings, (path) => describe(pathOf(path), layers));
  return options.format === 'yaml' ? yamlText(settings, origins) : jsonText(settings, origins);
}

/** Returns the entries that may select the node, merged, and says how many others there are. */
async function entriesOfNode(
  { handlers: configs, node, tags }: AgentConfig,
  layers: readonly SettingsLayer[],
  notice: ShowOptions['notice'],
) {
  const identity: SettingPath[] = [['node_name'], ['role'], ['tags']];
  const isUndecided = (index: number) =>
    identity.some((path) => hasUnresolved(layers, path)) ||
    hasUnresolved(layers, ['handlers', String(index), 'where']);
  const mismatches = await Promise.all(
    configs.map((each, index) =>
      isUndecided(index) ? undefined : mismatchOf(each, { name: node, tags }),
    ),
  );
  const count = mismatches.filter((mismatch) => mismatch !== undefined).length;
  if (count > 0)
    notice(
      `note: 'where' leaves out ${count} of the entries under 'handlers' (for another node, pass -node and -tag)`,
    );
  const { handlers } = selectionOf(configs, mismatches);
  return handlers.filter(({ index }) => mismatches[index] === undefined);
}

function shownHandler(handler: HandlerConfig, showsSecrets: boolean): SettingValue {
  const { runs } = handler;
  if (!isPlugin(runs)) return handlerEntry(handler);
  // Make the path absolute, because the output may be saved in another directory.
  const use = runs.use.startsWith('.') ? resolve(runs.dir, runs.use) : runs.use;
  // Hide plugin options, which may contain passwords or URLs with credentials.
  const options =
    showsSecrets || runs.with === undefined ? spelled(runs.with, runs.texts) : redacted;
  return handlerEntry({ ...handler, runs: { ...runs, use, with: options, texts: undefined } });
}

/** A scalar such as `1.10`, which is printed without quotes, since a plugin may need a number. */
class Spelling {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }

  toJSON(): string {
    return this.text;
  }
}

const spellingTag: ScalarTag = {
  tag: '!spelling',
  default: true,
  identify: (value) => value instanceof Spelling,
  resolve: (text) => text,
  stringify: ({ value }) => (value as Spelling).text,
};

function spelled(value: unknown, texts: unknown): unknown {
  if (texts === undefined || texts === value) return value;
  if (typeof texts === 'string') return typeof value === 'string' ? value : new Spelling(texts);
  const inner = (key: string | number, item: unknown) => spelled(item, Object(texts)[key]);
  if (Array.isArray(value)) return value.map((item, index) => inner(index, item));
  return Object.fromEntries(
    Object.entries(Object(value)).map(([key, item]) => [key, inner(key, item)]),
  );
}

/** Puts each unresolved reference back in the place of its stand-in. */
function withUnresolved(
  value: SettingValue,
  path: SettingPath,
  referenceAt: (path: SettingPath) => ReturnType<typeof referenceOf>,
): SettingValue {
  const inner = (step: string | number, item: SettingValue) =>
    withUnresolved(item, [...path, String(step)], referenceAt);
  if (Array.isArray(value)) return value.map((item, index) => inner(index, item));
  if (typeof value === 'object' && value !== null && !(value instanceof Spelling))
    return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, inner(key, item)]));
  const reference = referenceAt(path);
  return reference?.type === 'unresolved' ? reference.text : value;
}

type Effective = ReadonlyMap<SettingKey, SettingValue>;

/** Keyed by path, such as `tags.role` or `start_join.0`. */
type Origins = ReadonlyMap<string, string>;

function originsOf(settings: Effective, originAt: (path: SettingPath) => string): Origins {
  const origins = new Map<string, string>();
  for (const [key, value] of settings) {
    for (const path of pathsOf(key, value)) origins.set(path.join('.'), originAt(path));
  }
  return origins;
}

/**
 * Returns a separate path for each tag and list item, because each can come from a different
 * source.
 */
function pathsOf(key: SettingKey, value: SettingValue): SettingPath[] {
  if (typeof value !== 'object') return [[key]];
  const steps = Object.keys(value);
  return steps.length === 0 ? [[key]] : steps.map((step) => [key, step]);
}

function describe(path: SettingPath, layers: readonly SettingsLayer[]): string {
  const [key] = path;
  // Only the flag has an effect.
  if (key === 'enable_compression') {
    return layers.at(-1)?.settings.enable_compression === false
      ? '-disable-compression'
      : 'default';
  }
  for (const source of sourcesOf(path)) {
    const origin = originOf(layers, source);
    if (origin === undefined) continue;
    const others = origin.type === 'file' ? (origin.mergedWith ?? []) : [];
    const places = [origin, ...others].map(originText).join(', ');
    const reference = referenceOf(sourceOf(layers, source));
    return reference?.type === 'resolved' ? `${reference.text} in ${places}` : places;
  }
  return key === 'node_name' ? 'name of this host, or the one saved in data_dir' : 'default';
}

/** Returns the settings that a value can come from, in order of precedence. */
function sourcesOf(path: SettingPath): readonly SettingPath[] {
  const [key, inner] = path;
  if (key === 'tags' && inner === 'role') return [['role'], path];
  if (key === 'bind' || key === 'mdns.interface') return [path, ['interface']];
  return [path];
}

/** Nests dotted keys as in a file, so `mdns.interface` goes into the `mdns` object. */
function fileOf(settings: Effective): Record<string, SettingValue> {
  const file: Record<string, SettingValue> = {};
  for (const [key, value] of settings) {
    const [outer = '', inner] = key.split('.');
    file[outer] = inner === undefined ? value : { ...(file[outer] as object), [inner]: value };
  }
  return file;
}

function jsonText(settings: Effective, origins: Origins): string {
  const shown = { settings: fileOf(settings), origins: Object.fromEntries(origins) };
  return `${JSON.stringify(shown, undefined, 2)}\n`;
}

function yamlText(settings: Effective, origins: Origins): string {
  const document = new Document(fileOf(settings), { version: '1.2', customTags: [spellingTag] });
  if (!isMap(document.contents)) throw new Error('expected the settings to be a map');
  for (const pair of document.contents.items as Pair<Scalar<string>, Node>[]) {
    comment(pair.key.value, pair.value, origins);
  }
  const text = document.toString({ lineWidth: 0 });
  // Add the origin after empty lists and maps manually, because the library omits comments there.
  return text.replaceAll(/^(\w+): (\[\]|\{\})$/gm, (line, key) => `${line} # ${origins.get(key)}`);
}

function comment(key: string, value: Node | null, origins: Origins): void {
  if (value === null) return;
  if (isScalar(value)) mark(value, origins.get(key));
  if (isSeq(value)) {
    for (const [index, item] of value.items.entries()) mark(item, origins.get(`${key}.${index}`));
  }
  if (isMap(value)) {
    for (const { key: name, value: item } of value.items as Pair<Scalar<string>, Node>[]) {
      mark(item, origins.get(`${key}.${name.value}`));
    }
  }
}

/** Writes the origin after a scalar, and above other values. */
function mark(value: unknown, origin: string | undefined): void {
  const node = value as Node;
  if (isMap(node) || isSeq(node)) node.commentBefore = ` ${origin}`;
  else node.comment = ` ${origin}`;
}
