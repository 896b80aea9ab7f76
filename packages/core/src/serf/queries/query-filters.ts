import { compileCost } from '../../go/compile-cost.js';
import { compileCostLimit, compileGoRegex, type GoRegex } from '../../go/go-regex.js';
import { GoRegexError } from '../../go/go-regex-error.js';
import { DecodeError } from '../../wire/decode-error.js';
import { decodeFilter, encodeFilter, type QueryFilter } from '../../wire/serf-codec.js';
import type { SerfContext } from '../context.js';
import type { QueryRequest } from '../input.js';
import type { SerfMember, Tags } from '../member.js';
import { onlyTserf, tserfTag } from './targeted-event.js';

type Subject = Pick<SerfMember, 'name' | 'tags'>;
type Filters = Pick<QueryRequest, 'filterNodes' | 'filterTags'>;

/** Encodes a query's filters: the names first, then one filter per tag (protocol/serf §14.3). */
export function encodeFilters({ filterNodes, filterTags }: Filters): Uint8Array[] | undefined {
  const filters: QueryFilter[] = [];
  if (filterNodes.length > 0) filters.push({ type: 'node', nodes: filterNodes });
  for (const [tag, expression] of Object.entries(filterTags)) {
    filters.push({ type: 'tag', tag, expression });
  }
  return filters.length === 0 ? undefined : filters.map(encodeFilter);
}

/** Whether all filters of a received query match. An invalid filter matches no member. */
export function filtersMatch(
  filters: readonly Uint8Array[] | undefined,
  subject: Subject,
  context: Pick<SerfContext, 'emit' | 'refuse'>,
): boolean {
  const expressions = new TagExpressions();
  for (const bytes of filters ?? []) {
    const filter = readFilter(bytes);
    if (filter instanceof DecodeError) {
      context.refuse(filter.message);
      return false;
    }
    if (filter.type === 'node') {
      if (!filter.nodes.includes(subject.name)) return false;
      continue;
    }
    const { expression, tag } = filter;
    const matches = expressions.matches(expression, tagValue(subject.tags, tag));
    if (typeof matches === 'string') {
      context.emit({ type: 'report', code: 'badExpression', expression, detail: matches });
    }
    if (matches !== true) return false;
  }
  return true;
}

/**
 * Returns a predicate for the members that an outgoing query targets. An invalid expression matches
 * no member.
 */
export function memberFilter({ filterNodes, filterTags }: Filters): (subject: Subject) => boolean {
  const names = new Set(filterNodes);
  const expressions = new TagExpressions();
  const wanted = Object.entries(filterTags).map(
    ([tag, expression]) => [tag, expressions.compile(expression)] as const,
  );
  return ({ name, tags }) =>
    (names.size === 0 || names.has(name)) &&
    wanted.every(([tag, regex]) => typeof regex !== 'string' && regex.matches(tagValue(tags, tag)));
}

function readFilter(bytes: Uint8Array): QueryFilter | DecodeError {
  try {
    return decodeFilter(bytes);
  } catch (error) {
    if (!(error instanceof DecodeError)) throw error;
    return error;
  }
}

/** Returns a tag's value, or an empty string if the tag is missing. */
function tagValue(tags: Tags, tag: string): string {
  if (tag === tserfTag.name) return tserfTag.value;
  return Object.hasOwn(tags, tag) ? (tags[tag] ?? '') : '';
}

/**
 * The matching budget for all expressions of one query, measured as compiled size times input
 * length. The sender controls both. This allows about 10 ms, far more than any useful expression
 * needs.
 */
const matchCostLimit = 100_000;

type TagMatcher = Pick<GoRegex, 'matches' | 'size'>;

/**
 * Stands in for the expression of `onlyTserf`. Every request and every query of a plugin carries
 * it, so both ends would otherwise compile it for each message.
 */
const tserfMatcher: TagMatcher = { matches: (value) => value === tserfTag.value, size: 0 };

/**
 * Matches tag values against the expressions of one query, which share one compile budget and one
 * matching budget.
 */
class TagExpressions {
  #compileCost = 0;
  #matchCost = 0;

  /** Returns the compiled expression or an error message. */
  compile(expression: string): TagMatcher | string {
    if (expression === onlyTserf[tserfTag.name]) return tserfMatcher;
    this.#compileCost += compileCost(expression);
    if (this.#compileCost > compileCostLimit) return 'it would take too long to compile';
    try {
      return compileGoRegex(expression);
    } catch (error) {
      if (!(error instanceof GoRegexError)) throw error;
      return error.message;
    }
  }

  /** Returns whether the value matches, or an error message. */
  matches(expression: string, value: string): boolean | string {
    const regex = this.compile(expression);
    if (typeof regex === 'string') return regex;
    this.#matchCost += regex.size * (value.length + 1);
    return this.#matchCost > matchCostLimit
      ? 'it would take too long to match'
      : regex.matches(value);
  }
}
