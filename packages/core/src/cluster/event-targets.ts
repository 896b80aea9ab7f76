import { errorText } from '../common/error-text.js';
import { selectTargets } from '../common/member-selector.js';
import { GoRegexError } from '../go/go-regex-error.js';
import type { SerfMember, Tags } from '../serf/member.js';
import { targetedEvent } from '../serf/queries/targeted-event.js';
import { badArgument, refuseUnknown, tagsOf, textOf } from './arguments.js';
import { ClusterError } from './cluster-error.js';
import type { QueryOptions } from './query.js';

/** Options for `Cluster.event`. */
export interface EventOptions {
  /**
   * Selects the recipients, like the CLI's `-to` flag. Maps a tag (or `name`) to a regular
   * expression in Go syntax that must match the whole value. Members that run Serf never receive
   * targeted events. Default: all members.
   */
  readonly to?: Tags;
  /**
   * Whether an agent may skip all but the last event of this name when several arrive within a few
   * seconds. Cannot be combined with `to`. Default: false.
   */
  readonly coalesce?: boolean;
}

/** Throws a ClusterError for invalid options. */
export function checkEventOptions(options: EventOptions): void {
  refuseUnknown(options, { to: true, coalesce: true }, 'options');
  if (options.to !== undefined && options.coalesce)
    throw badArgument("an event with 'to' cannot be coalesced");
}

/**
 * Builds the query that carries a targeted event. Rejects with a ClusterError if `to` is invalid or
 * matches no member.
 */
export async function queryForEvent(
  name: string,
  to: Tags,
  members: readonly SerfMember[],
): Promise<{ readonly name: string; readonly options: QueryOptions }> {
  const carrier = targetedEvent(textOf(name, 'name'));
  const { filters } = await selectTargets(members, tagsOf(to, 'to')).catch((error) => {
    if (error instanceof GoRegexError) throw badArgument(error.message, error);
    throw new ClusterError('UNKNOWN_MEMBER', errorText(error), { cause: error });
  });
  const filterTags = { ...filters.filterTags, ...carrier.filterTags };
  return { name: carrier.name, options: { ...filters, filterTags } };
}
