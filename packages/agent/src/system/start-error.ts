import { remedyOf } from '@tserf/core/internal';

interface StartErrorOptions extends ErrorOptions {
  /** What the operator can do. Default: the remedy of `cause`. */
  readonly remedy?: string;
}

/** The agent could not start. The message is for the operator: Serf's text, followed by the remedy in parentheses. */
export class AgentStartError extends Error {
  override readonly name = 'AgentStartError';
  readonly code:
    | 'SYSLOG_FAILED'
    | 'SETUP_FAILED'
    | 'GOSSIP_FAILED'
    | 'MDNS_FAILED'
    | 'RPC_FAILED'
    | 'HTTP_FAILED'
    | 'PID_FILE_FAILED'
    | 'RETIRED';

  constructor(code: AgentStartError['code'], message: string, options: StartErrorOptions = {}) {
    const remedy = options.remedy ?? remedyOf(options.cause);
    super(remedy === undefined ? message : `${message} (${remedy})`, options);
    this.code = code;
  }
}
