import { isDeepStrictEqual } from 'node:util';
import { byCodePoint, printable, shortList } from '@tserf/core/internal';
import { nameLimit, reasonLimit } from '../health/protocol.js';
import { redactUrl } from '../http-client/urls.js';
import type { NodeWarning } from './facts.js';
import { warningLimit } from './inventory/protocol.js';

/** The warnings in this node's inventory entry. */
export interface PublishedWarnings {
  readonly warnings: readonly NodeWarning[];
  /** When they last changed, on the monotonic clock. */
  readonly atMs: number;
}

/**
 * The minimum time between changes, since each is gossiped to all members. A warning that is resolved
 * doesn't wait, or the status would fail right after a repair.
 */
const pauseMs = { names: 5_000, messages: 30_000 };

/** The name of the warning that stands for those that don't fit. */
const overflowName = 'other-warnings';

/** Decides what to publish now. Returns `before` itself if it should stay. */
export function publishedWarnings(
  before: PublishedWarnings,
  current: readonly NodeWarning[],
  nowMs: number,
): PublishedWarnings {
  const names = namesOf(before.warnings);
  const warnings = bounded(withUniqueNames(current), new Set(names))
    .map(({ name, message }) => ({ name, message: shareable(message) }))
    .sort((one, other) => byCodePoint(one.name, other.name));
  if (isDeepStrictEqual(warnings, before.warnings)) return before;
  const hasNew = warnings.some(({ name }) => !names.includes(name));
  if (!hasNew && warnings.length < names.length) return { warnings, atMs: nowMs };
  const changed = hasNew ? 'names' : 'messages';
  return nowMs - before.atMs < pauseMs[changed] ? before : { warnings, atMs: nowMs };
}

/** Several plugins may use the same name. Joining their messages could cut off the worst one. */
function withUniqueNames(warnings: readonly NodeWarning[]): NodeWarning[] {
  const byName = new Map<string, NodeWarning>();
  for (const { name: given, message } of warnings) {
    let name = given;
    for (let count = 2; byName.has(name); count += 1) name = `${given}.${count}`.slice(-nameLimit);
    byName.set(name, { name, message });
  }
  return [...byName.values()];
}

function bounded(warnings: readonly NodeWarning[], published: ReadonlySet<string>) {
  if (warnings.length < warningLimit) return warnings;
  // Published warnings keep their places, because they would otherwise look resolved.
  const kept = warnings
    .filter(({ name }) => name !== overflowName)
    .sort((one, other) => Number(published.has(other.name)) - Number(published.has(one.name)))
    .slice(0, warningLimit - 1);
  const others = namesOf(warnings.filter((each) => !kept.includes(each)));
  return [...kept, { name: overflowName, message: `${shortList(others, 5)} (see "tserf uptime")` }];
}

/** Errors often quote a URL, and these messages end up in chat rooms. */
function shareable(message: string): string {
  const redacted = message.replace(/\b[a-z][a-z\d+]*:\/\/\S*[@?]\S*[^\s"'),.:;]/gi, (url) =>
    redactUrl(url),
  );
  // Cutting may split a surrogate pair.
  return printable(redacted)
    .slice(0, reasonLimit)
    .replace(/\p{Surrogate}/gu, '');
}

function namesOf(warnings: readonly NodeWarning[]): string[] {
  return warnings.map(({ name }) => name);
}
