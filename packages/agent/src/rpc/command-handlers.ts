import { DecodeError } from '@msgpack/msgpack';
import type { ReloadReport } from '@tserf/client';
import {
  bool,
  bytes,
  count,
  eventResultsQuery,
  extensionsVersion,
  type Fields,
  list,
  map,
  number,
  parseWireName,
  protocolVersion,
  refusals,
  text,
  type Unsigned64,
  unsigned64,
} from '@tserf/client/protocol';
import type { SerfMember } from '@tserf/core';
import { type KeyReport, KeysError } from '@tserf/core';
import { freeBytes } from '@tserf/core/free-bytes';
import {
  errorText,
  GoRegexError,
  printable,
  unsupportedText,
  wireMember,
} from '@tserf/core/internal';
import { maySee } from '../auth/actions.js';
import type { TokenBudget } from '../auth/budget.js';
import type { Permissions } from '../auth/permissions.js';
import { detailsPermission, redactHandler } from '../auth/redaction.js';
import type { Agent } from '../node/agent.js';
import { type EventFilter, parseEventFilter } from '../node/events/event-pattern.js';
import type { PluginRequest } from '../node/service.js';
import { isLogLevel, type Log } from '../system/log/log-record.js';
import { filterMembers } from './member-filter.js';
import { redactReply, redactStats, responseFilter } from './redacted-replies.js';
import type { Subscriptions } from './subscriptions.js';

/**
 * Maximum number of streams, and of running queries, per client. Serf has no limit, but each stream
 * adds work for every event, and a node runs at most 1,024 queries.
 */
const heldLimit = 256;

/**
 * The response to a command. The body is sent even with an error, because Serf clients wait for it
 * (protocol/rpc §7).
 */
export interface Answer {
  readonly error?: string;
  /** Undefined for a command whose reply has no body. */
  readonly reply?: unknown;
  /**
   * Called once the response is in the output queue, so that anything the callback sends comes
   * after the response.
   */
  readonly whenQueued?: () => void;
  /** Called once the response has been sent. */
  readonly whenSent?: () => Promise<void>;
}

/** The state of one client (protocol/rpc §5). */
export interface Session {
  readonly host: Agent;
  readonly subscriptions: Subscriptions;
  readonly budget: TokenBudget;
  readonly disconnected: AbortSignal;
  /** Undefined for an agent that was not started from flags and files. */
  readonly reload: (() => Promise<ReloadReport>) | undefined;
  /** Use this for log lines that the client can trigger at will. */
  readonly log: Log;
  /**
   * Counts the open streams or queries on this connection. For a restricted client, it counts those
   * on all connections that use the same token.
   */
  readonly held: (what: 'streamCount' | 'queryCount') => number;
  isHandshakeDone: boolean;
  permissions: Permissions;
}

/** Throws a DecodeError for a request with invalid fields. */
type CommandHandler = (
  request: Fields,
  session: Session,
  seq: Unsigned64,
) => Answer | Promise<Answer>;

/** Commands whose requests have no body. */
export const bodilessCommands: ReadonlySet<string> = new Set([
  'members',
  'leave',
  'list-keys',
  'stats',
  'handlers',
  'reload',
]);

/**
 * All commands (protocol/rpc §8). The connection has already checked the client's permissions: see
 * `needed-permissions.ts`.
 */
export const commandHandlers: ReadonlyMap<string, CommandHandler> = new Map(
  Object.entries<CommandHandler>({
    handshake({ Version, TserfVersion }, session) {
      if (number(Version) !== protocolVersion) return { error: refusals.unsupportedVersion };
      const version = number(TserfVersion) || 1;
      if (version !== extensionsVersion) {
        const what = `version ${version} of tserf's RPC commands, only version ${extensionsVersion}`;
        return { error: unsupportedText('this agent', what) };
      }
      if (session.isHandshakeDone) return { error: refusals.handshakeDone };
      session.isHandshakeDone = true;
      return {};
    },

    auth({ AuthKey }, session) {
      const { host, subscriptions, permissions: before } = session;
      const token = text(AuthKey);
      if (token === '' && before.list.length > 0) return {};
      const permissions = host.access.permissionsOf(token);
      // An invalid token does not revoke an earlier successful authentication.
      if (permissions === undefined) return { error: refusals.invalidToken };
      // Stop all subscriptions when switching to a restricted token. Otherwise a monitor would
      // outlive the token that opened it, or count against another token's limits.
      if (!permissions.allows('all')) subscriptions.stopAll();
      session.permissions = permissions;
      return {};
    },

    event({ Name, Payload, Coalesce }, { host }) {
      // Decode synchronously, because events are processed concurrently, so a later decoding error
      // would go unhandled.
      const event = [text(Name), bytes(Payload), bool(Coalesce)] as const;
      return attempt(() => host.event(...event), noReply);
    },

    'force-leave': ({ Node, Prune }, { host }) =>
      attempt(() => host.forceLeave(text(Node), { prune: bool(Prune) }), noReply),

    join: ({ Existing, Replay }, { host }) =>
      attempt(
        () => host.join(list(Existing, text), { replay: bool(Replay) }),
        (joined = 0) => ({ Num: joined }),
      ),

    members: (_request, { host }) => ({ reply: { Members: host.members().map(listedMember) } }),

    async 'members-filtered'({ Name, Status, Tags }, { host, log }) {
      const filter = { name: text(Name), status: text(Status), tags: map(Tags, text) };
      try {
        const members = await filterMembers(host.members(), filter);
        return { reply: { Members: members.map(listedMember) } };
      } catch (error) {
        if (!(error instanceof GoRegexError)) throw error;
        // Serf closes the connection instead, and its CLI prints "client closed". Returning an
        // error and an empty list lets the CLI explain what is wrong with the pattern.
        const reason = `Failed to compile regex: ${error.message}`;
        log('ERR', `agent.ipc: Failed to evaluate request: ${printable(reason)}`);
        return { error: reason, reply: { Members: [] } };
      }
    },

    tags: ({ Tags, DeleteTags }, { host }) =>
      attempt(
        () => host.updateTags({ set: map(Tags, text), delete: list(DeleteTags, text) }),
        noReply,
      ),

    stream({ Type }, session, seq) {
      const { subscriptions } = session;
      const filter = parseEventFilter(text(Type));
      if (filter === undefined) return { error: refusals.invalidFilter };
      if (subscriptions.hasStream(seq)) return { error: refusals.streamExists };
      if (session.held('streamCount') >= heldLimit)
        return { error: `More than ${heldLimit} concurrent streams` };
      const passes: EventFilter = (event) => maySee(session.permissions, event) && filter(event);
      return { whenQueued: () => subscriptions.openStream(seq, passes) };
    },

    monitor({ LogLevel }, { subscriptions }, seq) {
      const level = text(LogLevel).toUpperCase();
      if (!isLogLevel(level)) return { error: refusals.unknownLogLevel(level) };
      if (subscriptions.hasMonitor) return { error: refusals.monitorExists };
      return { whenQueued: () => subscriptions.openMonitor(seq, level) };
    },

    stop({ Stop }, { subscriptions }) {
      subscriptions.stop(unsigned64(Stop));
      return {};
    },

    async leave(_request, { host }) {
      host.log('INFO', 'agent.ipc: Graceful leave triggered');
      const { error } = await attempt(() => host.leave(), noReply);
      if (error !== undefined) host.log('ERR', `agent.ipc: leave failed: ${error}`);
      return {
        ...(error !== undefined && { error }),
        // The agent shuts down even if the leave failed.
        async whenSent() {
          const { error } = await attempt(() => host.shutdown(), noReply);
          if (error !== undefined) host.log('ERR', `agent.ipc: shutdown failed: ${error}`);
        },
      };
    },

    async query(request, { subscriptions, permissions, held }, seq) {
      const name = text(request['Name']);
      const payload = bytes(request['Payload']);
      const options = {
        filterNodes: list(request['FilterNodes'], text),
        filterTags: map(request['FilterTags'], text),
        requestAck: bool(request['RequestAck']),
        relayFactor: count(request['RelayFactor'], 0xff),
        timeoutMs: queryTimeoutMs(number(request['Timeout']) / 1e6, permissions),
        early: bool(request['Early']),
      };
      if (isReserved(name, payload)) return { error: refusals.reservedQueryName };
      if (held('queryCount') >= heldLimit)
        return { error: `More than ${heldLimit} concurrent queries` };
      try {
        const query = await subscriptions.startQuery(name, payload, options);
        const filter = responseFilter(name, permissions);
        return { whenQueued: () => subscriptions.openQuery(seq, query, filter) };
      } catch (error) {
        return { error: errorText(error) };
      }
    },

    async respond({ ID, Payload }, { subscriptions }) {
      const query = subscriptions.pendingQuery(number(ID));
      if (query === undefined) return { error: refusals.noPendingQuery };
      const { error } = await attempt(() => query.respond(bytes(Payload)), noReply);
      return error === undefined ? {} : { error: respondError(error) };
    },

    'install-key': ({ Key }, { host }) => answerKeys(() => host.installKey(text(Key))),
    'use-key': ({ Key }, { host }) => answerKeys(() => host.useKey(text(Key))),
    'remove-key': ({ Key }, { host }) => answerKeys(() => host.removeKey(text(Key))),
    'list-keys': (_request, { host }) => answerKeys(() => host.listKeys(), { isListing: true }),

    'get-coordinate': ({ Node }, { host }) =>
      attempt(
        () => host.coordinate(text(Node)),
        (found) => {
          const { adjustment = 0, error = 0, height = 0, vec = null } = found ?? {};
          const Coord = { Adjustment: adjustment, Error: error, Height: height, Vec: vec };
          return { Coord, Ok: found !== undefined };
        },
      ),

    stats: (_request, { host, permissions }) =>
      attempt(
        () => host.stats(),
        (sections = {}) =>
          permissions.allows(detailsPermission) ? sections : redactStats(sections),
      ),

    'handler-request': (message, { host, budget, permissions, disconnected }) =>
      attempt(
        async () => {
          const request = { ...readPluginRequest(message), disconnected };
          const answer = () => host.answerRequest(request);
          if (permissions.allows('all')) return answer();
          const isRedacted =
            !permissions.allows(detailsPermission) && host.actionFor(request) === 'read';
          const reply = await budget.ofPlugin(permissions.holder, answer);
          return isRedacted ? redactReply(reply) : reply;
        },
        (reply) => ({ Payload: reply }),
      ),

    token: ({ Permissions, TTL }, { host, permissions }) =>
      attempt(
        async () => host.access.issue(permissions, list(Permissions, text), number(TTL) / 1e6),
        (issued) => ({ Permissions: issued?.permissions.list, Token: issued?.token }),
      ),

    handlers(_request, { host, permissions }) {
      const records = host.handlers();
      const isRedacted = !permissions.allows(detailsPermission);
      return { reply: { Handlers: isRedacted ? records.map(redactHandler) : records } };
    },

    reload: (_request, { reload = refuseReload }) =>
      attempt(reload, (report) => ({
        Applied: report?.applied,
        Errors: report?.errors,
        NeedRestart: report?.needRestart,
        Warnings: report?.warnings,
      })),
  }),
);

async function refuseReload(): Promise<ReloadReport> {
  throw new Error(
    'this agent is embedded in an application and has no configuration files to reload',
  );
}

function readPluginRequest(message: Fields): PluginRequest {
  const { Handler, Plugin, Request, Version, Input, Bytes, SignedCommand } = message;
  const request = {
    handler: text(Handler),
    plugin: text(Plugin),
    name: text(Request),
    version: number(Version) || 1,
    json: bytes(Input) ?? new Uint8Array(),
    bytes: bytes(Bytes) ?? new Uint8Array(),
    signedCommand: text(SignedCommand),
  };
  // Free the original buffer. These payloads can be whole files, and the request now has its own
  // copy.
  if (Bytes instanceof Uint8Array) freeBytes(Bytes);
  return request;
}

/**
 * Turns the outcome of `work` into a response. If `work` fails, the error message is sent to the
 * client, and `replyOf` is called with `undefined`.
 */
async function attempt<T, Reply>(
  work: () => Promise<T>,
  replyOf: (value?: T) => Reply,
): Promise<{ readonly error?: string; readonly reply: Reply }> {
  try {
    return { reply: replyOf(await work()) };
  } catch (error) {
    if (error instanceof DecodeError) throw error;
    return { error: errorText(error), reply: replyOf() };
  }
}

/** For a command whose reply has no body. */
const noReply = () => undefined;

const noKeys: KeyReport = {
  numNodes: 0,
  numErrors: 0,
  numResponses: 0,
  messages: new Map(),
  keys: new Map(),
  primaryKeys: new Map(),
};

/**
 * Responds with the report from all nodes (protocol/rpc §8.13). It is an error if any node failed
 * or did not respond.
 */
async function answerKeys(
  work: () => Promise<KeyReport>,
  { isListing = false } = {},
): Promise<Answer> {
  const { error, reply } = await attempt(
    () => work().catch(reportOf),
    (report = noKeys) => report,
  );
  const { numNodes, numErrors, numResponses, messages, keys, primaryKeys } = reply;
  let problem = error;
  if (numErrors > 0) problem = `${numErrors}/${numNodes} nodes reported failure`;
  else if (numResponses !== numNodes)
    problem = `${numResponses}/${numNodes} nodes reported success`;
  return {
    ...(problem !== undefined && { error: problem }),
    reply: {
      Keys: isListing && error === undefined ? Object.fromEntries(keys) : null,
      Messages: Object.fromEntries(messages),
      NumErr: numErrors,
      NumNodes: numNodes,
      NumResp: numResponses,
      // Serf does not have this field.
      ...(isListing && primaryKeys.size > 0 && { PrimaryKeys: Object.fromEntries(primaryKeys) }),
    },
  };
}

/** Extracts the report from a partial failure, and rethrows any other error. */
function reportOf(error: unknown): KeyReport {
  if (error instanceof KeysError) return error.report;
  throw error;
}

/**
 * Clamps the query timeout of a read-only client (0 means the default). With a timeout under one
 * second, the client could make every member log that its response was too late.
 */
function queryTimeoutMs(requestedMs: number, { isReadOnly }: Permissions): number {
  return isReadOnly && requestedMs !== 0
    ? Math.min(Math.max(requestedMs, 1_000), 60_000)
    : requestedMs;
}

/**
 * Whether a query name is reserved. Clients may not send internal queries, except for declared
 * queries and the event results query. They may also send the reachability ping (protocol/rpc
 * §8.11) and tserf's own queries, such as the one that lists handlers, but only without a payload.
 */
function isReserved(name: string, payload: Uint8Array | undefined): boolean {
  if (parseWireName(name) !== undefined) return false;
  if (!name.startsWith('_serf_') || name === eventResultsQuery) return false;
  const isAllowed = name === '_serf_ping' || name.startsWith('_serf_tserf_');
  return !isAllowed || payload !== undefined;
}

/** Serf uses this prefix for every kind of query (protocol/rpc §8.12). */
function respondError(reason: string): string {
  const prefix = 'failed to respond to key query: ';
  return reason.startsWith(prefix) ? reason : prefix + reason;
}

/** Serf's clients ignore the additional field. */
function listedMember(member: SerfMember) {
  return { ...wireMember(member), ...(member.hasNoAgent && { NoAgent: true }) };
}
