import { encode } from '@msgpack/msgpack';
import { describe, test } from 'vitest';
import { SerfAnswers } from './answers.ts';
import { answer, FaultyPeer, type FaultyReply, validReply } from './faulty-peer.ts';

/*
 * tserf's commands report the same errors as Serf's when the agent closes the connection or
 * something else is listening on its address. Recordings are keyed by the name of the faulty reply.
 */

const answers = new SerfAnswers('strange-peers');

/** The requests that get a faulty reply, each with a command that sends it. */
const requests: readonly (readonly [request: string, args: readonly string[]])[] = [
  ['handshake', ['members']],
  ['auth', ['members', '-rpc-auth=x']],
  ['event', ['event', 'deploy']],
  ['force-leave', ['force-leave', 'x']],
  ['stats', ['info']],
  ['join', ['join', 'a']],
  ['list-keys', ['keys', '-list']],
  ['install-key', ['keys', '-install=a']],
  ['leave', ['leave']],
  ['members-filtered', ['members']],
  ['stream', ['monitor']],
  ['monitor', ['monitor']],
  ['query', ['query', 'load']],
  ['query', ['query', '-format=json', 'load']],
  ['members', ['reachability']],
  ['query', ['reachability']],
  ['stats', ['rtt', 'n2']],
  ['get-coordinate', ['rtt', 'n2', 'n3']],
  ['tags', ['tags', '-set', 'a=b']],
];

const records: Readonly<Record<string, unknown>> = {
  monitor: { Log: '2026/01/01 00:00:00 [INFO] x' },
  query: { From: 'n1', Payload: null, Type: 'ack' },
};

const text = (written: string) => Buffer.from(written, 'latin1');
const ok = (seq: number) => answer(seq, '');
const sends = (bytes: FaultyReply['bytes']): FaultyReply => ({ bytes, closes: false });
const sendsAndCloses = (bytes: FaultyReply['bytes']): FaultyReply => ({ bytes, closes: true });
const truncated = (bytes: Uint8Array) => bytes.subarray(0, -2);
const joined = (...parts: readonly Uint8Array[]) => Buffer.concat(parts);

type FaultyReplies = Readonly<Record<string, FaultyReply>>;

/** Faulty replies to any request. */
const anywhere: FaultyReplies = {
  'hangs up': sendsAndCloses(() => text('')),
  'hangs up after a refusal': sendsAndCloses((seq) => answer(seq, 'boom\n\tand so on')),
  'speaks HTTP': sends(() => text('HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n')),
};

/** Faulty headers. All commands share the code that reads headers, so a few requests are enough. */
const inHeader: FaultyReplies = {
  'hangs up in a header': sendsAndCloses((seq) => truncated(ok(seq))),
  'sends bytes that mean nothing': sends(() => text('\xc1\xff\x00\xc1')),
  'sends nil for a header': sendsAndCloses(() => encode(null)),
  'sends a header of other types': sends(() => encode({ Error: 7, Seq: 'x' })),
  'answers somebody else, and hangs up': sendsAndCloses((seq) => ok(seq + 100)),
};
const withHeaders = new Set(['handshake', 'auth', 'event', 'members-filtered', 'monitor']);

/** Faulty replies to requests whose reply has a body. */
const inBody = (reply: unknown): FaultyReplies => ({
  'hangs up before the body': sendsAndCloses(ok),
  'hangs up in the body': sendsAndCloses((seq) => truncated(answer(seq, '', reply))),
  'sends text for the body': sends((seq) => answer(seq, '', 'text')),
  'sends a body of other types': sends((seq) =>
    answer(seq, '', { Num: 'x', Members: 'x', Coord: 'x', Keys: 7, Messages: 7, agent: 7 }),
  ),
  'sends an empty body': sends((seq) => answer(seq, '', {})),
  'sends nil for the body': sends((seq) => answer(seq, '', null)),
  'refuses, with a body': sends((seq) => answer(seq, 'boom', reply)),
});

/** Faulty replies to requests that are answered with a stream of records. */
const inRecords = (record: unknown): FaultyReplies => ({
  'hangs up before a record': sendsAndCloses(ok),
  'hangs up in the header of a record': sendsAndCloses((seq) =>
    joined(ok(seq), truncated(ok(seq))),
  ),
  'hangs up after the header of a record': sendsAndCloses((seq) => joined(ok(seq), ok(seq))),
  'hangs up in a record': sendsAndCloses((seq) =>
    joined(ok(seq), truncated(answer(seq, '', record))),
  ),
  'hangs up after a record': sendsAndCloses((seq) => joined(ok(seq), answer(seq, '', record))),
  'sends text for a record': sends((seq) => joined(ok(seq), answer(seq, '', 'text'))),
  'sends a record of other types': sends((seq) =>
    joined(ok(seq), answer(seq, '', { From: 7, Log: 7, Type: 7 })),
  ),
  'speaks HTTP where a record is due': sends((seq) => joined(ok(seq), text('HTTP/1.1 400\r\n'))),
});

/**
 * Whether a case can't be tested, because it never finishes (there are no members to wait for) or
 * depends on timing (a record arrives right before the connection closes).
 */
const isUntestable = (request: string, args: readonly string[], what: string) =>
  (request === 'members' && / (an empty|nil for the) body$/.test(what)) ||
  (args.includes('-format=json') && what === 'hangs up after a record');

const cases = requests.flatMap(([request, args]) => {
  const reply = validReply(request);
  const record = records[request];
  const faultyReplies = {
    ...anywhere,
    ...(withHeaders.has(request) ? inHeader : {}),
    ...(reply === undefined ? {} : inBody(reply)),
    ...(record === undefined ? {} : inRecords(record)),
  };
  return Object.entries(faultyReplies)
    .filter(([what]) => !isUntestable(request, args, what))
    .map(([what, faultyReply]) => [args.join(' '), what, request, faultyReply, args] as const);
});

test.concurrent.each(cases)(
  '%s: the peer %s in reply to %s',
  async (command, what, request, faultyReply, args) => {
    const peer = await FaultyPeer.start(request, faultyReply);
    // If the peer replies and closes the connection, Serf's output depends on timing.
    const one = { args, form: 'unreadable', isLive: true } as const;
    await answers.expectSame(`${command}: ${what} at ${request}`, one, { rpc: peer.address });
    peer.close();
  },
);

describe.each([
  ['hangs up', sendsAndCloses(() => text(''))],
  ['speaks before it is asked', sends(() => text('220 mail.example.org ESMTP\r\n'))],
] as const)('a peer that %s when a client connects', (what, faultyReply) => {
  test.concurrent.each(requests)('%s: %s', async (_request, args) => {
    const peer = await FaultyPeer.start(undefined, faultyReply);
    const title = `${args.join(' ')}: ${what} when connected`;
    await answers.expectSame(title, { args, isLive: true }, { rpc: peer.address });
    peer.close();
  });
});
