import type { Tags } from '@tserf/core';
import { byCodePoint, changeTags, shortList, tagsProblem } from '@tserf/core/internal';
import { downTag, unlistedDown } from './down-tag.js';
import { drainAll, drainTag, mergedDrain } from './drain-tag.js';

/** A tag that a plugin has set. */
export interface PluginTag {
  readonly plugin: object;
  readonly name: string;
  readonly value: string;
}

export interface FittedTags {
  readonly tags: Tags;
  /** What had to be given up, if anything. */
  readonly loss: string | undefined;
}

/** Whether a tag keeps requests away from the node. Such a tag must always be announced. */
export function isRoutingTag(name: string): boolean {
  return name === downTag || name === drainTag;
}

/**
 * Merges the operator's and the plugins' tags. If several plugins set the same tag, their values
 * are joined. Operator tags take precedence, except for `down` and `drain`, whose values are merged.
 */
export function visibleTags(tags: Tags, pluginTags: readonly PluginTag[]): Tags {
  const values = new Map<string, string>();
  for (const { name, value } of pluginTags) values.set(name, joined(values.get(name), value));
  const down = values.get(downTag);
  const drained = values.get(drainTag);
  return {
    ...Object.fromEntries(values),
    ...tags,
    ...(down !== undefined && { [downTag]: joined(tags[downTag] || undefined, down) }),
    ...(drained !== undefined && { [drainTag]: mergedDrain(tags[drainTag], drained) }),
  };
}

/** Replacements for the plugins' lists of services, the most exact first. */
const abbreviations: readonly Tags[] = [
  {},
  { [downTag]: unlistedDown },
  { [drainTag]: drainAll },
  { [downTag]: unlistedDown, [drainTag]: drainAll },
];

/**
 * Like `visibleTags`, but makes room for the plugins' `down` and `drain` tags. It abbreviates them
 * to cover all services, and if even that doesn't fit, withholds the longest of the other tags.
 */
export function fittedTags(
  tags: Tags,
  pluginTags: readonly PluginTag[],
  protocol: number,
): FittedTags {
  const all = visibleTags(tags, pluginTags);
  const longestFirst = Object.entries(all)
    .filter(([name]) => !isRoutingTag(name))
    .sort((one, other) => other.join().length - one.join().length)
    .map(([name]) => name);
  const mayWithhold = pluginTags.some(({ name }) => isRoutingTag(name)) ? longestFirst.length : 0;
  for (let count = 0; count <= mayWithhold; count += 1)
    for (const short of abbreviations) {
      const withheld = longestFirst.slice(0, count);
      const shortened = pluginTags.map((tag) =>
        isRoutingTag(tag.name) ? { ...tag, value: short[tag.name] ?? tag.value } : tag,
      );
      const fitted = { ...changeTags(visibleTags(tags, shortened), { delete: withheld }) };
      if (tagsProblem(fitted, protocol) === undefined)
        return { tags: fitted, loss: lossOf(short, withheld) };
    }
  return { tags: all, loss: 'load balancers are not told which services to avoid' };
}

function lossOf(short: Tags, withheld: readonly string[]): string | undefined {
  const losses: string[] = [];
  if (Object.keys(short).length > 0) losses.push('load balancers avoid all its services');
  if (withheld.length > 0) losses.push(`it is not announcing the tag ${shortList(withheld, 1)}`);
  return losses.join(' and ') || undefined;
}

function joined(others: string | undefined, value: string): string {
  if (others === undefined) return value;
  return [...new Set(`${others},${value}`.split(','))].sort(byCodePoint).join(',');
}
