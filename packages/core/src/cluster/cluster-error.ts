import type { EngineStartErrorCode } from '../engine/engine-parts.js';
import type { KeyReport } from '../serf/output.js';

export type ClusterErrorCode =
  | EngineStartErrorCode
  /** The keyring file is not a JSON list of valid keys. */
  | 'BAD_KEYRING_FILE'
  /** No address answered. A `JoinError` has each reason in `errors`. Fix the addresses, or use `seeds` instead of `join`. */
  | 'JOIN_FAILED'
  /** The node refused the operation, such as an event that is too large, or could not finish it in time. */
  | 'REFUSED'
  | RequestErrorCode
  /** A key change failed on some members. A `KeysError` names them in `report`. Retry when they are back. */
  | 'KEYS_FAILED'
  /** Another member has the same name and won the cluster's vote, so this node was shut down. Use unique names. */
  | 'NAME_CONFLICT'
  /** The `Cluster` has been shut down. */
  | 'SHUT_DOWN'
  /** The gossip engine crashed with the error in `cause`. Start a new `Cluster`, and report the bug. */
  | 'ENGINE_DIED';

/** Why a request failed. After `UNREACHABLE` and `TIMEOUT`, the responder may or may not have run. */
export type RequestErrorCode =
  /** No member has this name. For an event with `to`: no live member matches. */
  | 'UNKNOWN_MEMBER'
  /** The member has failed or left, or the connection to it failed. */
  | 'UNREACHABLE'
  /** The member has no responder for this name. */
  | 'NO_RESPONDER'
  /** The responder was not called: the request is too large, too many are in progress, or the sender is not allowed. */
  | 'REFUSED'
  /** The responder threw an error, whose message is included, or its response is too large. */
  | 'REMOTE_ERROR'
  /** No response arrived in time. A member that runs Serf never responds. */
  | 'TIMEOUT';

/** The error of all operations of a Cluster. `code` is stable; the message is for people, and Serf's where Serf has one. */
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
  /** The name of the member that was asked. */
  readonly member: string;

  constructor(code: RequestErrorCode, member: string, message: string) {
    super(code, message);
    this.member = member;
  }
}

/** None of the addresses to join answered. The message lists a reason for each address, as Serf does. */
export class JoinError extends ClusterError {
  override readonly name = 'JoinError';
  /** One line for each address, in the order of the list. */
  readonly errors: readonly string[];

  constructor(errors: readonly string[]) {
    super('JOIN_FAILED', joinMessage(errors));
    this.errors = errors;
  }
}

/** Ends in two line breaks, as in Serf (protocol/rpc §8.3). */
function joinMessage(errors: readonly string[]): string {
  const head = errors.length === 1 ? '1 error occurred:' : `${errors.length} errors occurred:`;
  return `${head}\n${errors.map((error) => `\t* ${error}\n`).join('')}\n`;
}

/**
 * Some members did not answer a request about keys, or refused it. The others have carried it out: `report` has the details.
 * Repeating the request is harmless.
 */
export class KeysError extends ClusterError {
  override readonly name = 'KeysError';
  readonly report: KeyReport;

  constructor(report: KeyReport) {
    super('KEYS_FAILED', keysProblem(report) ?? 'not every member answered');
    this.report = report;
  }
}

/** The message about a request that failed on some members, with their reasons; `undefined` when all have succeeded. */
export function keysProblem(report: KeyReport): string | undefined {
  const { numNodes, numResponses, numErrors, messages } = report;
  if (numErrors > 0) {
    const reasons = [...messages].map(([node, message]) => `\n\t* ${node}: ${message}`).join('');
    return `${numErrors}/${numNodes} nodes reported failure${reasons}`;
  }
  if (numResponses === numNodes) return undefined;
  return `${numResponses}/${numNodes} nodes reported success`;
}
