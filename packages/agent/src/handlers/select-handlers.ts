/*
 * Decides which plugin entries exist on a node, and merges those of one plugin. See
 * docs/reference/handler-rules.md, "Which entries a node has". Scripts hold nothing, so all of them
 * are kept, and `where` only filters their events.
 */

import type { SerfMember, Tags } from '@tserf/core';
import { GoRegexError, memberMismatch, unfitTag } from '@tserf/core/internal';
import type { ConfigError } from '../config/config-error.js';
import type { SettingPath } from '../config/setting.js';
import { maintenanceTag } from '../maintenance/command.js';
import { downTag } from '../node/tags/down-tag.js';
import { drainTag } from '../node/tags/drain-tag.js';
import { portsTag } from '../node/tags/ports-tag.js';
import { type HandlerConfig, handlerConfig, isPlugin } from './handler-config.js';
import { holderOf, mergeEntries, pluginIdentity } from './merge-entries.js';

/** A node's name, and the tags that its operator has given it. */
export type NodeIdentity = Pick<SerfMember, 'name' | 'tags'>;

export interface SelectedHandler {
  /** The position of its first entry. */
  readonly index: number;
  readonly config: HandlerConfig;
  /** The `where` of each entry for it. A member has the handler if any of them selects it. */
  readonly wheres: readonly Tags[];
  /** Returns the place among all entries of a value in the merged one. */
  pathTo(steps: readonly string[]): SettingPath;
}

export interface Selection {
  readonly handlers: readonly SelectedHandler[];
  /** The first entry of each plugin that none selects, and why that one doesn't. */
  readonly leftOut: readonly { readonly config: HandlerConfig; readonly mismatch: string }[];
  readonly conflicts: readonly ConfigError[];
}

/** These change while a node works, and no plugin is started or stopped for that. */
const ownTags: readonly string[] = [downTag, drainTag, portsTag, unfitTag, maintenanceTag];

export async function selectHandlers(
  configs: readonly HandlerConfig[],
  node: NodeIdentity,
): Promise<Selection> {
  return selectionOf(configs, await Promise.all(configs.map((each) => mismatchOf(each, node))));
}

/**
 * Returns a selection for each `where` of a plugin, with the entries that every node has which it
 * selects. Together they contain all entries.
 */
export function leastSelections(configs: readonly HandlerConfig[]): Selection[] {
  const scopes = configs.filter(({ runs }) => isPlugin(runs)).map(({ where }) => scopeOf(where));
  const distinct = new Map(scopes.map((scope) => [JSON.stringify(scope), scope]));
  return [...distinct.values()].map((scope) => {
    const isImplied = ({ where }: HandlerConfig) =>
      Object.entries(scopeOf(where)).every(([tag, pattern]) => implies(scope[tag], pattern));
    return selectionOf(
      configs,
      configs.map((each) => (isImplied(each) ? undefined : 'another role')),
    );
  });
}

/** Returns why a node doesn't have an entry, or undefined if it does. */
export async function mismatchOf(
  { where }: Pick<HandlerConfig, 'where'>,
  node: NodeIdentity,
): Promise<string | undefined> {
  try {
    return (await memberMismatch(scopeOf(where)))(node);
  } catch (error) {
    // Validation reports this with its place.
    if (!(error instanceof GoRegexError)) throw error;
    return error.message;
  }
}

/** Whether a node's tags make any difference to its plugins. */
export function dependsOnTags(configs: readonly HandlerConfig[]): boolean {
  return configs.some(
    ({ runs, where }) => isPlugin(runs) && Object.keys(scopeOf(where)).length > 0,
  );
}

/** Whether the second pattern certainly matches all that the first does, as `db|web` does for `db`. */
function implies(narrow: string | undefined, wide: string): boolean {
  if (narrow === undefined || /[([\\]/.test(narrow + wide)) return narrow === wide;
  return new Set(narrow.split('|')).isSubsetOf(new Set(wide.split('|')));
}

function scopeOf(where: Tags): Tags {
  return Object.fromEntries(Object.entries(where).filter(([tag]) => !ownTags.includes(tag)));
}

/** @param mismatches For each entry, why the node doesn't have it. */
export function selectionOf(
  configs: readonly HandlerConfig[],
  mismatches: readonly (string | undefined)[],
): Selection {
  const handlers: SelectedHandler[] = [];
  const leftOut: Selection['leftOut'][number][] = [];
  const conflicts: ConfigError[] = [];
  const entries = configs.map((config, index) => ({ config, index, entry: config.entry ?? {} }));
  const groups = Map.groupBy(entries, ({ config: { runs, name, entry }, index }) =>
    entry !== undefined && isPlugin(runs) ? pluginIdentity(runs.use, runs.dir, name) : index,
  );
  for (const group of groups.values()) {
    const parts = group.filter(({ config, index }) => !isPlugin(config.runs) || !mismatches[index]);
    const [first] = parts;
    if (first === undefined) {
      const [{ config, index }] = group as [(typeof group)[number]];
      leftOut.push({ config, mismatch: mismatches[index] ?? '' });
      continue;
    }
    const merged = mergeEntries(parts);
    conflicts.push(...merged.conflicts);
    handlers.push({
      index: first.index,
      config: parts.length === 1 ? first.config : mergedConfig(merged.entry, parts),
      wheres: group.map(({ config }) => config.where),
      pathTo(steps) {
        const holder = holderOf(parts, steps);
        return ['handlers', String(holder.part.index), ...holder.steps];
      },
    });
  }
  return { handlers: handlers.sort((one, other) => one.index - other.index), leftOut, conflicts };
}

function mergedConfig(
  entry: Parameters<typeof handlerConfig>[0],
  parts: readonly { readonly config: HandlerConfig }[],
): HandlerConfig {
  const plugins = parts.flatMap(({ config: { runs } }) => (isPlugin(runs) ? runs : []));
  const references = plugins.flatMap((plugin) => plugin.references ?? []);
  return handlerConfig(entry, plugins[0]?.dir, references);
}
