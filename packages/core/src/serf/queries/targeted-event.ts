/*
 * A targeted event is a user event for selected members only. Serf has no such message, so it is
 * sent as a query. Gossip carries it to every member, its filters select the recipients, and their
 * acks tell the sender who received it.
 *
 * An extra filter requires a tag that no member publishes. Serf members don't match it and silently
 * skip the query. tserf members have the tag implicitly and deliver a user event.
 */

/** The implicit tag that every tserf member has but doesn't publish. */
export const tserfTag = { name: '_tserf', value: '1' } as const;

/** A query filter that excludes Serf members. */
export const onlyTserf = { [tserfTag.name]: `^${tserfTag.value}$` } as const;

const namePrefix = '_tserf_event:';

/**
 * Returns the name and filter of the query that carries an event. The sender adds the recipient
 * filters and requests acks.
 */
export function targetedEvent(event: string): {
  readonly name: string;
  readonly filterTags: Readonly<Record<string, string>>;
} {
  return { name: namePrefix + event, filterTags: onlyTserf };
}

/** The name of the event that a query carries; undefined for an ordinary query. */
export function carriedEvent(query: string): string | undefined {
  return query.startsWith(namePrefix) ? query.slice(namePrefix.length) : undefined;
}
