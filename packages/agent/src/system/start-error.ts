import { remedyOf } from '@tserf/core/internal';

export type AgentStartErrorCode =
  /** Syslog is enabled but unavailable. */
  | 'SYSLOG_FAILED'
  /** The node could not be set up, for example because a file that it needs is unusable. */
  | 'SETUP_FAILED'
  /** The gossip engine could not start, for example because its port is in use. */
  | 'GOSSIP_FAILED'
  /** mDNS discovery could not start. */
  | 'MDNS_FAILED'
  /** The RPC server could not listen on its address or socket. */
  | 'RPC_FAILED'
  /** The server for `http_addr` or `health_addr`, or the HTTP app, could not start. */
  | 'HTTP_FAILED'
  /** The PID file could not be written. */
  | 'PID_FILE_FAILED'
  /** This node was removed from the cluster with `tserf retire`. */
  | 'RETIRED';

interface StartErrorOptions extends ErrorOptions {
  /** A suggested fix for the operator. Default: the remedy of `cause`. */
  readonly remedy?: string | undefined;
}

/**
 * The agent failed to start. The message is meant for the operator, and consists of Serf's wording
 * followed by a suggested fix in parentheses.
 */
export class AgentStartError extends Error {
  override readonly name = 'AgentStartError';
  readonly code: AgentStartErrorCode;

  constructor(code: AgentStartErrorCode, message: string, options: StartErrorOptions = {}) {
    const remedy = options.remedy ?? remedyOf(options.cause);
    super(remedy === undefined ? message : `${message} (${remedy})`, options);
    this.code = code;
  }
}
