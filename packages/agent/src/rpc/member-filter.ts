import { setImmediate as nextTurn } from 'node:timers/promises';
import type { MemberFilter } from '@tserf/client';
import type { SerfMember } from '@tserf/core';
import { GoRegexError } from '@tserf/core/internal';

/** Maximum total pattern length per request. Compiling this many characters takes about 50 ms. */
const patternLimit = 4_096;

/**
 * Maximum number of tag patterns per request, because even a short pattern can take milliseconds to
 * compile.
 */
const tagLimit = 32;

/** Filtering yields after this long so that it does not block the event loop. */
const sliceMs = 10;

/**
 * Returns the members that match every pattern (protocol/rpc §8.5). An empty status or name matches
 * every member; an empty tag pattern matches members whose tag is empty or missing. Throws a
 * GoRegexError before anything is matched.
 */
export async function filterMembers(
  members: readonly SerfMember[],
  { tags, status, name }: Required<MemberFilter>,
): Promise<readonly SerfMember[]> {
  const patterns = [...Object.values(tags), status, name];
  if (patterns.reduce((sum, pattern) => sum + pattern.length, 0) > patternLimit) {
    throw new GoRegexError(`the patterns are longer than ${patternLimit} characters in total`);
  }
  if (Object.keys(tags).length > tagLimit) {
    throw new GoRegexError(`cannot filter on more than ${tagLimit} tags`);
  }
  const tests: ((member: SerfMember) => boolean)[] = [];
  for (const [tag, pattern] of Object.entries(tags)) {
    const matches = await compileWrapped(pattern);
    tests.push((member) => matches((Object.hasOwn(member.tags, tag) && member.tags[tag]) || ''));
    await nextTurn();
  }
  for (const [field, pattern] of [['status', status] as const, ['name', name] as const]) {
    const matches = await compileWrapped(pattern);
    if (pattern !== '') tests.push((member) => matches(member[field]));
  }

  const found: SerfMember[] = [];
  let sliceEnd = performance.now() + sliceMs;
  for (const member of members) {
    if (tests.every((test) => test(member))) found.push(member);
    if (performance.now() < sliceEnd) continue;
    await nextTurn();
    sliceEnd = performance.now() + sliceMs;
  }
  return found;
}

/**
 * Compiles a Go (RE2) pattern, wrapped in `^` and `$` without a group, as in Serf. `a|b` therefore
 * means "starts with a, or ends with b" (protocol/rpc §8.5). Matching takes linear time.
 */
export async function compileWrapped(pattern: string): Promise<(text: string) => boolean> {
  if (pattern === '') return (text) => text === '';
  // Imported lazily, because most agents never receive a pattern.
  const { compileGoRegex } = await import('@tserf/core/go-regex');
  return compileGoRegex(`^${pattern}$`).matches;
}
