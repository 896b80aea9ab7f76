// The commands, errors and events of the RPC protocol (protocol/rpc).

export const protocolVersion = 1;

/**
 * The version of the commands that tserf adds to Serf's. A client that speaks another one says so
 * in the `TserfVersion` field of its handshake.
 */
export const extensionsVersion = 1;

/** The commands whose reply has a body (protocol/rpc §7). */
export const commandsWithReply: ReadonlySet<string> = new Set([
  'join',
  'members',
  'members-filtered',
  'get-coordinate',
  'stats',
  'token',
  'install-key',
  'use-key',
  'remove-key',
  'list-keys',
  'handler-request',
  'handlers',
  'reload',
]);

/** The agent's error messages, worded exactly as in Serf (protocol/rpc §15). */
export const refusals = {
  unsupportedCommand: 'Unsupported command',
  unsupportedVersion: 'Unsupported IPC version',
  handshakeDone: 'Handshake already performed',
  handshakeRequired: 'Handshake required',
  monitorExists: 'Monitor already exists',
  invalidFilter: 'Invalid event filter',
  streamExists: 'Stream with given sequence exists',
  noPendingQuery: 'No pending queries matching ID',
  reservedQueryName: "Queries cannot contain the '_serf_' prefix",
  authRequired: 'Authentication required',
  invalidToken: 'Invalid authentication token',
  /** A message prefix. Serf has no such error. */
  permissionDenied: 'Permission denied',
  unknownLogLevel: (level: string) => `Unknown log level: ${level}`,
} as const;

/**
 * The query to which every tserf agent responds with its list of handlers. Event handlers do not
 * see it, and Serf members only acknowledge it.
 */
export const handlersQuery = '_serf_tserf_handlers';

/**
 * The query that asks a tserf agent for its handlers' results for the next event with a given name
 * (the payload). The response is a JSON array, sent once all handlers have finished.
 */
export const eventResultsQuery = '_serf_tserf_event-results';

/** The result of running one handler for an event. */
export interface EventResult {
  readonly handler: string;
  /**
   * `unhandled` means that the handler skipped the event, its queue was full, or another member
   * handles the event.
   */
  readonly outcome: 'succeeded' | 'failed' | 'unhandled';
  /** The reason for the failure. */
  readonly error?: string | undefined;
}

/** Parses a member's response to `eventResultsQuery`. Returns undefined if it is malformed. */
export function parseEventResults(json: string): readonly EventResult[] | undefined {
  try {
    const results: unknown = JSON.parse(json);
    return Array.isArray(results) && results.every(isEventResult) ? results : undefined;
  } catch {
    return undefined;
  }
}

function isEventResult(value: unknown): value is EventResult {
  const { handler, outcome, error = '' } = Object(value) as Readonly<Record<string, unknown>>;
  return (
    typeof handler === 'string' &&
    (outcome === 'succeeded' || outcome === 'failed' || outcome === 'unhandled') &&
    typeof error === 'string'
  );
}

export const memberEventTypes = [
  'member-join',
  'member-leave',
  'member-failed',
  'member-update',
  'member-reap',
] as const;

export type MemberEventType = (typeof memberEventTypes)[number];

export function isMemberEventType(type: string): type is MemberEventType {
  return (memberEventTypes as readonly string[]).includes(type);
}
