import { drainedServices, drainTag, portsTag } from '@tserf/agent/experimental';
import { isDrained } from '@tserf/agent/plugin';
import type { SerfMember } from '@tserf/core';

/**
 * Returns a predicate for whether a member's `drain` tag removes it from a pool.
 *
 * A pool without a `service` may depend on any service, so draining any service removes the member.
 * The exception is a service that is drained on all live members, such as an app that was never
 * deployed. Such a service is ignored, because it would otherwise empty the pool.
 */
export function drainFilter(
  live: readonly SerfMember[],
  service: string | undefined,
): (member: SerfMember) => boolean {
  if (service !== undefined) return ({ tags }) => isDrained(tags, service);
  const isServed = new Map<string, boolean>();
  const counts = (name: string) => {
    const result = isServed.get(name) ?? live.some(({ tags }) => !isDrained(tags, name));
    isServed.set(name, result);
    return result;
  };
  return ({ tags }) => {
    const drained = drainedServices(tags);
    return drained === 'all' || drained.some(counts);
  };
}

/** Detects changes to members' `drain` and `ports` tags, which must bypass debouncing. */
export class RoutingWatch {
  #tags = '';

  /** Whether any tag has changed since the last call. */
  hasChanged(members: readonly SerfMember[]): boolean {
    const before = this.#tags;
    const tagged = members.filter(({ tags }) => (tags[drainTag] ?? tags[portsTag]) !== undefined);
    this.#tags = JSON.stringify(
      tagged.map(({ name, tags }) => [name, tags[drainTag], tags[portsTag]]),
    );
    return this.#tags !== before;
  }
}
