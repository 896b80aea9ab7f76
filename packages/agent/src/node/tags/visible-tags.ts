import type { Tags } from '@tserf/core';
import { byCodePoint, changeTags, shortList, tagsProblem } from '@tserf/core/internal';
import { downTag, groupOf, namedGroups, unlistedDown } from './down-tag.js';
import { drainAll, drainTag, mergedDrain } from './drain-tag.js';
import { portsTag } from './ports-tag.js';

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

/** Whether a tag directs requests. Such a tag is shortened if necessary, but never refused. */
export function isRoutingTag(name: string): boolean {
  return name === downTag || name === drainTag || name === portsTag;
}

/**
 * Merges the operator's and the plugins' tags. If several plugins set the same tag, their values
 * are joined. Operator tags take precedence, except for the routing tags, whose values are merged.
 */
export function visibleTags(tags: Tags, pluginTags: readonly PluginTag[]): Tags {
  const values = new Map<string, string>();
  for (const { name, value } of pluginTags) values.set(name, joined(values.get(name), value));
  const down = values.get(downTag);
  const drained = values.get(drainTag);
  const ports = values.get(portsTag);
  return {
    ...Object.fromEntries(values),
    ...tags,
    ...(down !== undefined && { [downTag]: joined(tags[downTag] || undefined, down) }),
    ...(drained !== undefined && { [drainTag]: mergedDrain(tags[drainTag], drained) }),
    ...(ports !== undefined && { [portsTag]: [tags[portsTag], ports].filter(Boolean).join() }),
  };
}

/** Replacements for the plugins' lists of services, the most exact first. */
function abbreviationsOf(pluginTags: readonly PluginTag[]): Tags[] {
  const lists = visibleTags({}, pluginTags);
  const down = { [downTag]: grouped(lists[downTag]) };
  const drain = { [drainTag]: grouped(lists[drainTag]) };
  return [
    {},
    { ...down, ...drain },
    { ...drain, [downTag]: unlistedDown },
    { ...down, [drainTag]: drainAll },
    { [downTag]: unlistedDown, [drainTag]: drainAll },
  ];
}

/** A release names its own processes, which must not take the other apps out of their pools. */
function grouped(list = ''): string {
  const entries = new Map<string, string>();
  for (const name of list.split(',')) {
    const group = groupOf(name);
    entries.set(group, entries.has(group) ? group : name);
  }
  return [...entries.values()].join();
}

/** The room that ports leave for tags that come and go, so that a drain never displaces a port. */
const reservedBytes = 100;

/** Drops the plugins' last ports until the rest fit beside the operator's tags. */
export function fittedPorts(tags: Tags, pluginTags: readonly PluginTag[], protocol: number) {
  const others = pluginTags.filter(({ name }) => name !== portsTag);
  const entries = visibleTags({}, pluginTags)[portsTag]?.split(',') ?? [];
  const first = (count: number): PluginTag[] =>
    count === 0 ? [] : [{ plugin: {}, name: portsTag, value: entries.slice(0, count).join() }];
  const lasting = changeTags(tags, {
    set: { [drainTag]: ' '.repeat(reservedBytes) },
    delete: [downTag],
  });
  const overflow = entries.findIndex(
    (_, index) => tagsProblem(visibleTags(lasting, first(index + 1)), protocol) !== undefined,
  );
  const count = overflow === -1 ? entries.length : overflow;
  return { pluginTags: [...others, ...first(count)], omitted: entries.slice(count) };
}

/**
 * Like `visibleTags`, but makes room for the plugins' `down` and `drain` tags. It abbreviates them
 * to cover groups or all services, and if even that doesn't fit, withholds the longest other tags.
 */
export function fittedTags(tags: Tags, wanted: readonly PluginTag[], protocol: number): FittedTags {
  const { pluginTags, omitted } = fittedPorts(tags, wanted, protocol);
  const all = visibleTags(tags, pluginTags);
  const longestFirst = Object.entries(all)
    .filter(([name]) => !isRoutingTag(name))
    .sort((one, other) => other.join().length - one.join().length)
    .map(([name]) => name);
  const mayWithhold = pluginTags.some(({ name }) => isRoutingTag(name)) ? longestFirst.length : 0;
  const abbreviations = abbreviationsOf(pluginTags);
  for (let count = 0; count <= mayWithhold; count += 1)
    for (const short of abbreviations) {
      const withheld = longestFirst.slice(0, count);
      const shortened = pluginTags.map((tag) =>
        isRoutingTag(tag.name) ? { ...tag, value: short[tag.name] ?? tag.value } : tag,
      );
      const fitted = { ...changeTags(visibleTags(tags, shortened), { delete: withheld }) };
      if (tagsProblem(fitted, protocol) === undefined)
        return { tags: fitted, loss: lossOf(short, withheld, omitted) };
    }
  return { tags: all, loss: 'load balancers are not told which services to avoid' };
}

function lossOf(
  short: Tags,
  withheld: readonly string[],
  ports: readonly string[],
): string | undefined {
  const losses: string[] = [];
  const groups = new Set([downTag, drainTag].flatMap((tag) => namedGroups(short, tag)));
  if (short[downTag] === unlistedDown || short[drainTag] === drainAll)
    losses.push('load balancers avoid all its services');
  else if (groups.size > 0) losses.push(`load balancers avoid ${shortList([...groups], 3)}`);
  if (withheld.length > 0) losses.push(`it is not announcing the tag ${shortList(withheld, 1)}`);
  if (ports.length > 0) losses.push(`it is not publishing the port ${shortList(ports, 3)}`);
  return losses.join(' and ') || undefined;
}

function joined(others: string | undefined, value: string): string {
  if (others === undefined) return value;
  return [...new Set(`${others},${value}`.split(','))].sort(byCodePoint).join(',');
}
