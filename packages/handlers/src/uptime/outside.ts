import { type Check, checkResultOf, reasonOf, runCheck } from '@tserf/agent/experimental';
import type { CheckResult, MemberReplies, Reply } from '@tserf/agent/plugin';
import { askMembers, CallError, type HandlerContext, outputsOf, type z } from '@tserf/agent/plugin';
import { refusalFor, refusalForContent } from './allowed-addresses.js';
import { maxCheckMs, protocol } from './protocol.js';

const checkQuery = protocol.queries.check;

/**
 * Rate limits for checks on behalf of other members. A member whose request is refused asks a
 * different node.
 */
const limits = { running: 20, perSecond: 20 };

/**
 * If there are too few helpers, search again after this time, or when the number of members
 * changes.
 */
const searchMs = 60_000;

const warningName = 'remote-checks';

/** Allowance for a response's network delay. */
const travelMs = 2_000;

/** Delegates checks to other members, and runs checks on their behalf. */
export class OutsideChecks {
  readonly #context: HandlerContext;
  /** Members that run checks for others, in random order. Checks go to the first few. */
  #helpers: string[] = [];
  /** The time of the last search, and the number of live members at that time. */
  #searched = { atMs: Number.NEGATIVE_INFINITY, members: 0 };
  #running = 0;
  /** The start times of recent checks for other members. */
  readonly #starts: number[] = [];

  constructor(context: HandlerContext) {
    this.#context = context;
  }

  /**
   * Asks other members to check a service. The check fails only if it fails for all of them. If no
   * member reports success and at least one does not respond, the result is unknown, and the next
   * check asks a different member.
   */
  async check(check: Check, signal: AbortSignal): Promise<CheckResult | 'unknown'> {
    const { from = 1 } = check;
    const request = requestFor(check);
    if (this.#helpers.length < from) await this.#search(signal);
    const asked = this.#helpers.slice(0, from);
    const { outputs: results } = outputsOf(await this.#ask(request, asked, { signal }));
    this.#helpers = this.#helpers.filter((name) => !asked.includes(name) || results.has(name));
    const all = [...results.values()];
    const passed = all.filter(({ problem }) => problem === undefined);
    if (passed.length > 0) {
      const times = passed.flatMap(({ responseMs }) => responseMs ?? []);
      const warning = passed.find((result) => result.warning !== undefined)?.warning;
      return { warning, responseMs: times.length > 0 ? Math.min(...times) : undefined };
    }
    if (asked.length === 0 || results.size < asked.length) return 'unknown';
    return { problem: `${all[0]?.problem} (seen from ${asked.join(', ')})` };
  }

  /** Call this when no check has `from`. */
  reset(): void {
    this.#context.services.warn(warningName);
    this.#searched.atMs = Number.NEGATIVE_INFINITY;
  }

  /**
   * Checks a service for another member.
   *
   * @throws {CallError} With the code `BUSY` if a limit is exceeded.
   */
  async answer(
    request: z.output<typeof checkQuery.input>,
    networks: readonly string[],
    signal: AbortSignal,
  ): Promise<CheckResult> {
    const nowMs = performance.now();
    while ((this.#starts[0] ?? nowMs) < nowMs - 1_000) this.#starts.shift();
    if (this.#running >= limits.running || this.#starts.length >= limits.perSecond)
      throw new CallError('BUSY', 'this node is running too many checks for other members');
    this.#starts.push(nowMs);
    this.#running += 1;
    try {
      const { address } = this.#context.self;
      // Apply stricter rules to `contains`, because a member could use repeated guesses to discover
      // the content of a private page.
      const refusal =
        request.contains === undefined ? refusalFor(address, networks) : refusalForContent(address);
      const result = await checkResultOf(runCheck(request, { signal, refusal }));
      // An aborted check says nothing about the service.
      if (signal.aborted) throw new CallError('BUSY', 'the check was aborted');
      return result;
    } finally {
      this.#running -= 1;
    }
  }

  async #search(signal: AbortSignal): Promise<void> {
    const atMs = performance.now();
    const live = this.#context.members().filter(({ status }) => status === 'alive');
    const members = live.length;
    if (atMs - this.#searched.atMs < searchMs && members === this.#searched.members) return;
    this.#searched = { atMs, members };
    const others = live.map(({ name }) => name).filter((name) => name !== this.#context.self.name);
    const found = await this.#ask({ timeout: travelMs }, others, { signal, isBroadcast: true });
    const ranked = [...outputsOf(found).outputs.keys()].map((name) => ({
      name,
      rank: Math.random(),
    }));
    this.#helpers = ranked.sort((one, other) => one.rank - other.rank).map(({ name }) => name);
    const isRefused =
      this.#helpers.length === 0 &&
      [...found.replies.values()].some((reply) => 'code' in reply && reply.code === 'REFUSED');
    this.#context.services.warn(
      warningName,
      isRefused
        ? "no member runs this node's checks that have 'from' (set 'remote_checks: true' for the uptime plugin of other members)"
        : undefined,
    );
  }

  async #ask(
    request: z.input<typeof checkQuery.input>,
    names: readonly string[],
    {
      signal,
      isBroadcast = false,
    }: { readonly signal: AbortSignal; readonly isBroadcast?: boolean },
  ): Promise<MemberReplies<Reply<CheckResult>>> {
    const options = { timeoutMs: request.timeout + travelMs, signal };
    const ask = (nodes: readonly string[]) =>
      this.#context.ask(checkQuery, request, isBroadcast ? options : { ...options, nodes });
    try {
      return await askMembers(names, ask, { tries: 1, isBroadcast });
    } catch (error) {
      // Only log the error, because failing to send the query doesn't mean that the service is
      // down.
      this.#context.log.debug(`cannot ask other members for a check: ${reasonOf(error)}`);
      return { replies: new Map(), silent: names };
    }
  }
}

function requestFor(check: Check): z.input<typeof checkQuery.input> {
  return {
    http: check.http,
    tcp: check.tcp,
    headers: check.headers,
    status: check.status,
    contains: check.contains,
    insecure: check.insecure,
    certificate_warning_days: check.certificate_warning_days,
    max_response_time: check.max_response_time,
    timeout: Math.min(check.timeout, maxCheckMs),
  };
}
