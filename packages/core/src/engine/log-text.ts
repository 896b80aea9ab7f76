import { printable } from '../common/printable.js';
import type { MemberEventType } from '../serf/member.js';
import type { SerfReport } from '../serf/output.js';
import type { LogLine } from './log.js';
import type { LogLevel } from './protocol.js';

const eventWords: Readonly<Record<MemberEventType, string>> = {
  'member-join': 'EventMemberJoin',
  'member-leave': 'EventMemberLeave',
  'member-failed': 'EventMemberFailed',
  'member-update': 'EventMemberUpdate',
  'member-reap': 'EventMemberReap',
};

const messageWords = {
  join: 'messageJoinType',
  leave: 'messageLeaveType',
  userEvent: 'messageUserEventType',
  query: 'messageQueryType',
  queryResponse: 'messageQueryResponseType',
} as const;

/** The numbers that Serf prints for the state of a member in a conflict. */
const stateNumbers: Readonly<Record<string, string>> = {
  alive: '0',
  suspect: '1',
  dead: '2',
  left: '3',
};

const unfitTexts = {
  blocked: { why: 'its event loop was blocked', until: 'it has been running for 30 s' },
  starved: {
    why: "its process has run out of file descriptors, so no connection to or from it works (look for a leak, or raise 'ulimit -n')",
    until: 'it has had some for 30 s',
  },
  flapping: {
    why: 'it was marked as failed twice within five minutes',
    until: 'five minutes have passed without that',
  },
};

type Code = SerfReport['code'];

/** Reports that are inherently rare and therefore not rate-limited. */
const unlimited: ReadonlySet<Code> = new Set<Code>([
  'memberEvent',
  'reconnecting',
  'suspecting',
  'markedDead',
  'crashDetected',
  'fitness',
  'leaveIncomplete',
  'keyChange',
  'manyKeys',
  'conflictVote',
  'rivalSilent',
  'queueDepth',
  'tooLongToSpread',
  'publicWithoutEncryption',
]);

/** Reports of persistent conditions. */
const lasting: ReadonlySet<Code> = new Set<Code>([
  'nameConflict',
  'conflict',
  'sharedAddress',
  'refuting',
  'streamProbeOnly',
  'wrongPing',
  'mergeRefused',
]);

/** The log line for a report. */
export function reportLine(report: SerfReport): LogLine {
  const { code } = report;
  const lineOf = lines[code] as (report: SerfReport) => readonly [LogLevel, string];
  const [level, text] = lineOf(report);
  if (unlimited.has(code)) return { level, text };
  const limit = code === 'refused' ? `${code} ${report.reason}` : code;
  return { level, text, limit, lasting: lasting.has(code) };
}

/**
 * Where Serf logs the same thing, the text matches Serf's, because people and tools search for it
 * (protocol/agent §12.6). Names and reasons come from other members, so they must be escaped.
 */
const lines: {
  readonly [Each in Code]: (
    report: Extract<SerfReport, { code: Each }>,
  ) => readonly [level: LogLevel, text: string];
} = {
  memberEvent({ event, node, host }) {
    const text = `serf: ${eventWords[event]}: ${printable(node)}`;
    return ['INFO', event === 'member-update' ? text : `${text} ${host}`];
  },
  messageReceived: ({ kind, name }) => ['DEBUG', `serf: ${messageWords[kind]}: ${printable(name)}`],
  tooOld({ kind, name, ltime, clockTime }) {
    const what = `${kind === 'query' ? 'query' : 'event'} ${printable(name)}`;
    return ['WARN', `serf: received old ${what} from time ${ltime} (current: ${clockTime})`];
  },
  refutingLeave: () => ['DEBUG', 'serf: Refuting an older leave intent'],
  badExpression: ({ expression, detail }) => [
    'WARN',
    `serf: failed to compile filter regex (${printable(expression)}): ${printable(detail)}`,
  ],
  keyChange({ operation, from, error }) {
    const text = `serf: ${operation}-key requested by ${printable(from)}`;
    return error === undefined ? ['INFO', `${text}: done`] : ['ERR', `${text}: ${error}`];
  },
  manyKeys: ({ count }) => [
    'WARN',
    `serf: the keyring has ${count} keys, so key listings are truncated and crash Serf 0.9.4 ` +
      'agents; remove unused keys',
  ],
  keyListTruncated: ({ shown, total }) => [
    'WARN',
    `serf: truncated key list response, showing first ${shown} of ${total} keys`,
  ],
  conflictVote({ won, matching, responses }) {
    const share = `[${matching} / ${responses}]`;
    return won
      ? ['INFO', `serf: majority in name conflict resolution ${share}`]
      : ['WARN', `serf: minority in name conflict resolution, quitting ${share}`];
  },
  fitness({ cause, isAnnounced }) {
    if (cause === undefined) return ['INFO', 'serf: This node is fit to own keys again'];
    const { why, until } = unfitTexts[cause];
    const effect = isAnnounced
      ? `It ranks last for keys until ${until}`
      : "It keeps its keys, because its tags can't carry the tag 'unfit'";
    return ['WARN', `serf: This node is unfit, because ${why}. ${effect}`];
  },
  rivalSilent: ({ rival }) => [
    'WARN',
    `serf: other members expect this node's name at ${rival}, but no node responded there; this node ` +
      'keeps its name, and they will accept its address once the old one is marked as failed',
  ],
  relayTooLarge: ({ limit }) => ['WARN', `serf: relayed response exceeds limit of ${limit} bytes`],
  nameConflict: ({ node, own, resolved, existing, other }) =>
    own
      ? [
          'ERR',
          `serf: Node name conflicts with another node at ${other}. Names must be unique! (Resolution enabled: ${resolved})`,
        ]
      : [
          'WARN',
          `serf: Name conflict for '${printable(node)}' both ${existing} and ${other} are claiming`,
        ],
  badMessage: ({ detail }) => ['WARN', `serf: message refused: ${printable(detail)}`],
  coordinateRejected: ({ node, reason }) => [
    'ERR',
    `serf: Rejected coordinate from ${printable(node)}: ${printable(reason)}`,
  ],
  contactingSeed: ({ seed, address }) => [
    'DEBUG',
    `serf: no known member at ${address} (seed ${printable(seed)}), contacting it`,
  ],
  peerFound: ({ node, address }) => ['INFO', `serf: rediscovered ${printable(node)} at ${address}`],
  crashDetected({ node, confirmedBy }) {
    const text = `memberlist: Marking ${printable(node)} as failed, its connection closed and it no longer responds`;
    return ['INFO', confirmedBy ? `${text} (confirmed by ${printable(confirmedBy)})` : text];
  },
  failedMemberHeard: ({ node, address }) => [
    'INFO',
    `serf: got a ping from ${printable(node)} ${address}, which is listed as failed; reconnecting`,
  ],
  reconnecting: ({ node, address }) => [
    'INFO',
    `serf: attempting reconnect to ${printable(node)} ${address}`,
  ],
  queueDepth({ queue, depth, dropped }) {
    const text = `serf: ${queue} queue depth: ${depth}`;
    return ['WARN', dropped === 0 ? text : `${text}, ${dropped} messages were dropped`];
  },
  tooLongToSpread({ kind, name, bytes }) {
    const [what, result] =
      kind === 'query'
        ? ['query', 'no other member will receive it']
        : [
            'user event',
            'other members will only receive it with the next push/pull, within minutes',
          ];
    const size = `${bytes} bytes, too large for a gossip packet`;
    return ['WARN', `serf: ${what} '${printable(name)}' is ${size}: ${result}`];
  },
  leaveIncomplete: ({ step }) => [
    'WARN',
    step === 'intent'
      ? 'serf: timeout while waiting for graceful leave'
      : 'serf: timeout waiting for leave broadcast',
  ],
  /**
   * Suspicions raised by this node are logged as in Serf. Those raised by other members are only
   * logged at DEBUG level.
   */
  suspecting({ node, reason }) {
    const text = `memberlist: Suspect ${printable(node)} has failed`;
    return reason === 'no answer to a probe'
      ? ['INFO', `${text}, no acks received`]
      : ['DEBUG', `${text}, reported by ${printable(reason)}`];
  },
  markedDead: ({ node, confirmations }) => [
    'INFO',
    `memberlist: Marking ${printable(node)} as failed, suspect timeout reached (${confirmations} peer confirmations)`,
  ],
  refuting({ accusation, from }) {
    const what = `${accusation === 'alive' ? 'an' : 'a'} ${accusation} message`;
    return ['WARN', `memberlist: Refuting ${what} (from: ${printable(from)})`];
  },
  declaredDead: () => ['INFO', 'memberlist: Other members had marked this node as failed'],
  conflict: ({ node, existing, other, state }) => [
    'ERR',
    `memberlist: Conflicting address for ${printable(node)}. ` +
      `Mine: ${existing} Theirs: ${other} Old state: ${stateNumbers[state] ?? state}`,
  ],
  streamProbeOnly: ({ node }) => [
    'WARN',
    `memberlist: Was able to connect to ${printable(node)} over TCP but UDP probes failed, network may be misconfigured`,
  ],
  wrongPing: ({ wanted, from }) => [
    'WARN',
    `memberlist: Got ping for unexpected node '${printable(wanted)}' from=${from}`,
  ],
  refused: ({ reason, detail }) => [
    'WARN',
    `memberlist: message refused (${reason}): ${printable(detail)}`,
  ],
  mergeRefused: ({ reason }) => ['ERR', `memberlist: Failed push/pull merge: ${printable(reason)}`],
  publicWithoutEncryption: () => [
    'WARN',
    'memberlist: Binding to public address without encryption!',
  ],
  stalled: ({ lateMs }) => [
    'WARN',
    `memberlist: event loop was blocked for ${Math.round(lateMs)} ms; probe timeouts extended`,
  ],
  sharedAddress: ({ first, second, address }) => [
    'WARN',
    `memberlist: ${printable(first)} and ${printable(second)} both advertise ${address}: ` +
      'other members can only reach one of them',
  ],
};
