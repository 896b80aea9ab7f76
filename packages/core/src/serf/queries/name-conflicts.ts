import type { SwimNotice } from '../../swim/output.js';
import { RateTable } from '../../swim/rate-table.js';
import {
  addressBytes,
  addressText,
  type Endpoint,
  endpointOf,
  formatEndpoint,
} from '../../wire/endpoint.js';
import { encodeSerfMessage, readMessage } from '../../wire/serf-codec.js';
import type { ConflictMember } from '../../wire/serf-messages.js';
import { utf8Bytes, utf8Text } from '../../wire/utf8.js';
import type { SerfContext } from '../context.js';
import type { MemberStatus, SerfMember } from '../member.js';
import type { Members } from '../members.js';
import { conflictQuery, maxInternalResponseBytes } from './query-names.js';
import type { ReceivedQuery, Replies } from './replies.js';
import { internalQuery, type QuerySink, type SentQueries } from './sent-queries.js';

/** Minimum interval between reports about the same name. */
const reportIntervalMs = 1_000;
/** Maximum number of names that are rate-limited individually. */
const reportedNameLimit = 1_024;
/** Minimum interval between votes on this node's name. */
const voteIntervalMs = 10_000;

/** The token of the ping to a rival. Only one is sent at a time. */
const rivalPing = 0;

export interface NameConflictsParts {
  readonly members: Members;
  readonly replies: Replies;
  readonly queries: () => SentQueries;
}

/**
 * Reports name conflicts. If this node's own name is affected, it starts a vote in which the other
 * members say which address they know the name under (protocol/serf §15.4).
 */
export class NameConflicts {
  readonly #context: SerfContext;
  readonly #parts: NameConflictsParts;
  readonly #reports = new RateTable({ intervalMs: reportIntervalMs, limit: reportedNameLimit });
  #vote: ConflictVote | undefined;
  #nextVoteMs = Number.NEGATIVE_INFINITY;
  /** The last unresponsive rival that was reported. */
  #silentRival: string | undefined;
  #isNameClaimed = false;

  constructor(context: SerfContext, parts: NameConflictsParts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** Called when the membership layer sees the same name at two addresses. */
  found({ existing, other }: Extract<SwimNotice, { type: 'conflict' }>): void {
    const { self, nowMs, options, emit } = this.#context;
    const rival = endpointOf(other.address, other.port);
    const own = existing.name === self;
    if (this.#reports.allows(existing.name, nowMs)) {
      emit({
        type: 'report',
        code: 'nameConflict',
        node: existing.name,
        own,
        resolved: !options.disableNameResolution,
        existing: formatEndpoint(existing.endpoint),
        other: rival === undefined ? 'an unknown address' : formatEndpoint(rival),
      });
    }
    if (own && rival !== undefined) this.#startVote(rival);
  }

  /** Answers another node's vote. A node that claims the name itself does not vote. */
  answer(query: ReceivedQuery): void {
    const name = utf8Text(query.payload ?? new Uint8Array());
    if (name === this.#context.self) return;
    const known = this.#parts.members.get(name);
    const member = known === undefined ? undefined : conflictMember(known);
    this.#parts.replies.respond(query, encodeSerfMessage({ type: 'conflictResponse', member }));
  }

  /** Called when the ping to the rival is answered or times out. */
  rivalPinged(answered: boolean): void {
    const { emit } = this.#context;
    const vote = this.#vote;
    if (vote === undefined) return;
    this.#vote = undefined;
    if (answered) {
      this.#reportVote(vote);
      emit({ type: 'conflictLost' });
      return;
    }
    const rival = formatEndpoint(vote.rival);
    if (rival === this.#silentRival) return;
    this.#silentRival = rival;
    emit({ type: 'report', code: 'rivalSilent', rival });
  }

  #startVote(rival: Endpoint): void {
    const { self, options, state, nowMs } = this.#context;
    const own = this.#parts.members.get(self);
    if (options.disableNameResolution || this.#vote !== undefined || own === undefined) return;
    if (state !== 'alive' || nowMs < this.#nextVoteMs) return;
    this.#nextVoteMs = nowMs + voteIntervalMs;
    const vote = new ConflictVote(own, rival, () => this.#counted(vote));
    this.#vote = vote;
    const query = internalQuery(conflictQuery, utf8Bytes(self));
    // If the vote can't be started, this node keeps its name.
    if (this.#parts.queries().start(query, vote) !== undefined) this.#vote = undefined;
  }

  /**
   * Pings the rival before giving up the name. If this node was killed and restarted at a new
   * address, the other members still know the old one and vote for it.
   */
  #counted(vote: ConflictVote): void {
    const context = this.#context;
    if (!vote.isWon && context.state === 'alive') {
      const { rival: to } = vote;
      context.feedSwim({ type: 'ping', token: rivalPing, node: context.self, to, stream: true });
      return;
    }
    this.#vote = undefined;
    if (vote.isWon) this.#reportVote(vote);
  }

  #reportVote({ isWon: won, matching, responses, rival: at }: ConflictVote): void {
    const rival = formatEndpoint(at);
    const { emit } = this.#context;
    emit({ type: 'report', code: 'conflictVote', won, matching, responses, rival });
    // A claim alone may be a memory of this node's previous process. A vote is only lost to a rival
    // that is running, and has no responses if both are alone.
    if (this.#isNameClaimed || (won && responses > 0)) return;
    this.#isNameClaimed = true;
    emit({ type: 'nameClaimed', rival });
  }
}

/** Counts the members that know this node's name at its address. */
export class ConflictVote implements QuerySink {
  /** The address of the other node that claims the name. */
  readonly rival: Endpoint;
  readonly #own: Pick<SerfMember, 'address' | 'port'>;
  readonly #counted: () => void;
  /** Number of members that sent a valid response, whether or not they know the name. */
  responses = 0;
  matching = 0;

  constructor(own: Pick<SerfMember, 'address' | 'port'>, rival: Endpoint, counted: () => void) {
    this.#own = own;
    this.rival = rival;
    this.#counted = counted;
  }

  /**
   * Whether this node won the vote. With no responses at all, it keeps its name. In Serf, both
   * rivals shut down if they are the only members (protocol/serf §24, 10).
   */
  get isWon(): boolean {
    return this.responses === 0 || this.matching >= Math.floor(this.responses / 2) + 1;
  }

  response(_from: string, payload: Uint8Array = new Uint8Array()): void {
    if (payload.length > maxInternalResponseBytes) return;
    const response = readMessage(payload);
    if (!('type' in response) || response.type !== 'conflictResponse') return;
    this.responses += 1;
    const { member } = response;
    const { address, port } = this.#own;
    if (member?.port === port && addressText(member.address) === address) this.matching += 1;
  }

  done(): void {
    this.#counted();
  }
}

const statusNumbers: Readonly<Record<MemberStatus, number>> = {
  none: 0,
  alive: 1,
  leaving: 2,
  left: 3,
  failed: 4,
};

function conflictMember(member: SerfMember): ConflictMember {
  const { name, port, tags, status, versions } = member;
  const address = addressBytes(member.address, 'mapped');
  return { name, address, port, tags, status: statusNumbers[status], ...versions };
}
