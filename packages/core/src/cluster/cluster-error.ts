import type { EngineStartErrorCode } from '../engine/engine-parts.js';
import type { KeyReport } from '../serf/output.js';

/** The stable `code` of a `ClusterError`. */
export type ClusterErrorCode =
  | EngineStartErrorCode
  /** The keyring file is not a JSON list of valid keys. */
  | 'BAD_KEYRING_FILE'
  /**
   * The node would listen on more than loopback without a key. Set `encryptionKey` or
   * `keyringFile`, or `trustedNetwork` if every machine that can reach it may join.
   */
  | 'NO_KEY'
  /**
   * None of the addresses responded. The `JoinError` lists the reason for each in `errors`. Fix the
   * addresses, or try again once a member is running.
   */
  | 'JOIN_FAILED'
  /**
   * The node refused the operation (for example, because an event is too large) or could not finish
   * it in time.
   */
  | 'REFUSED'
  | RequestErrorCode
  /**
   * A key change failed on some members. The `KeysError` lists them in `report`. Retry once they
   * are reachable again.
   */
  | 'KEYS_FAILED'
  /**
   * Another member has the same name and won the cluster's vote, so this node was shut down. Use
   * unique names.
   */
  | 'NAME_CONFLICT'
  /**
   * An iterator over the events would have skipped some, because they weren't read in time. Start a
   * new one, and catch up from your own source of truth.
   */
  | 'EVENTS_LOST'
  /** The `Cluster` has been shut down. */
  | 'SHUT_DOWN'
  /**
   * The gossip engine crashed with the error in `cause`. Start a new `Cluster`, and report the bug.
   */
  | 'ENGINE_DIED';

/** Why a request failed. `RequestError.mayHaveRun` says whether it is safe to repeat. */
export type RequestErrorCode =
  /** No member has this name. For an event with `to`: no live member matches. */
  | 'UNKNOWN_MEMBER'
  /** The member has failed, left or restarted, or it can't be reached. */
  | 'UNREACHABLE'
  /** The member has no responder registered under this name. */
  | 'NO_RESPONDER'
  /**
   * The responder was not called: the request is too large, too many are waiting, or the sender
   * is not allowed.
   */
  | 'REFUSED'
  /** The key has no owner: no live member has the `tags`, or fewer than `quorum` do. */
  | 'NO_OWNER'
  /** The input doesn't match the responder's declaration, so the responder was not called. */
  | 'INVALID_INPUT'
  /** The response, or an item of a stream, doesn't match the caller's declaration. */
  | 'INVALID_RESPONSE'
  /** The responder threw an error (its message is included), or the response is too large. */
  | 'REMOTE_ERROR'
  /** No response arrived in time. Members that run Serf never respond to requests. */
  | 'TIMEOUT';

/**
 * Base class of the errors that `Cluster` throws. Branch on `code`, which is stable. The message is
 * meant for humans and matches Serf's where Serf has an equivalent.
 */
export class ClusterError extends Error {
  override readonly name: string = 'ClusterError';
  readonly code: ClusterErrorCode;

  constructor(code: ClusterErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

/** A request to one member failed. */
export class RequestError extends ClusterError {
  override readonly name = 'RequestError';
  declare readonly code: RequestErrorCode;
  /** The name of the member that the request was sent to. It is empty for `NO_OWNER`. */
  readonly member: string;
  /** False if the responder certainly was not called, and never will be for this request. */
  readonly mayHaveRun: boolean;

  /** @param mayHaveRun Default: true for `UNREACHABLE`, `REMOTE_ERROR` and `TIMEOUT`. */
  constructor(code: RequestErrorCode, member: string, message: string, mayHaveRun?: boolean) {
    super(code, message);
    this.member = member;
    this.mayHaveRun = mayHaveRun ?? ['UNREACHABLE', 'REMOTE_ERROR', 'TIMEOUT'].includes(code);
  }
}

/** Marks a `ResponderError` for other copies of this package, such as the agent's for a plugin's. */
export const responderErrorBrand = Symbol.for('tserf.ResponderError');

/**
 * An error that a responder throws on purpose. The caller's request rejects with one that has the
 * same `code` and message, whereas any other error arrives as a `RequestError`.
 *
 * @example
 * ```ts
 * cluster.onRequest(take, ({ amount }) => {
 *   if (amount > left) throw new ResponderError('OVER_QUOTA', `only ${left} are left`);
 * });
 * ```
 */
export class ResponderError extends Error {
  override readonly name: string = 'ResponderError';
  readonly code: string;
  /** On the caller's side, the name of the member that responded. */
  readonly member: string | undefined;

  /** @param code Up to 64 letters, digits, dashes and underscores. */
  constructor(code: string, message?: string, options?: ErrorOptions & { member?: string }) {
    super(message ?? code, options);
    if (!isResponderCode(code))
      throw new TypeError('a code must be 1 to 64 letters, digits, dashes or underscores');
    this.code = code;
    this.member = options?.member;
    Object.defineProperty(this, responderErrorBrand, { value: true });
  }
}

export function isResponderCode(code: unknown): code is string {
  return typeof code === 'string' && /^[\w-]{1,64}$/.test(code);
}

/**
 * None of the join addresses responded. As in Serf, the message lists the error for each address.
 */
export class JoinError extends ClusterError {
  override readonly name = 'JoinError';
  /** One message per address, in the order the addresses were given. */
  readonly errors: readonly string[];

  constructor(errors: readonly string[]) {
    super('JOIN_FAILED', joinMessage(errors));
    this.errors = errors;
  }
}

/**
 * Builds the error message, which ends in two line breaks as it does in Serf (protocol/rpc §8.3).
 */
function joinMessage(errors: readonly string[]): string {
  const head = errors.length === 1 ? '1 error occurred:' : `${errors.length} errors occurred:`;
  return `${head}\n${errors.map((error) => `\t* ${error}\n`).join('')}\n`;
}

/**
 * A key operation failed or went unanswered on some members. The other members have applied it; see
 * `report` for details. Key operations are idempotent, so it is safe to retry.
 */
export class KeysError extends ClusterError {
  override readonly name = 'KeysError';
  readonly report: KeyReport;

  constructor(report: KeyReport) {
    super('KEYS_FAILED', keysProblem(report) ?? 'not every member responded');
    this.report = report;
  }
}

/**
 * Summarizes a key operation that failed on some members. Returns `undefined` if it succeeded
 * everywhere.
 */
export function keysProblem(report: KeyReport): string | undefined {
  const { numNodes, numResponses, numErrors, messages } = report;
  if (numErrors > 0) {
    const reasons = [...messages].map(([node, message]) => `\n\t* ${node}: ${message}`).join('');
    return `${numErrors}/${numNodes} nodes reported failure${reasons}`;
  }
  if (numResponses === numNodes) return undefined;
  return `${numResponses}/${numNodes} nodes reported success`;
}
