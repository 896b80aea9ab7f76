import { expect, test } from 'vitest';
import type { EngineNotice } from '../../../src/engine/protocol.js';
import { Outbox } from '../../../src/engine/thread/outbox.js';
import type { MemberStatus, SerfMember } from '../../../src/serf/member.js';

function member(name: string, status: MemberStatus): SerfMember {
  const versions = {
    protocolMin: 1,
    protocolMax: 5,
    protocolCurrent: 2,
    delegateMin: 2,
    delegateMax: 5,
    delegateCurrent: 5,
  };
  return { name, address: '10.0.0.1', port: 1, tags: {}, status, versions };
}

const changed = (name: string, status: MemberStatus): EngineNotice => ({
  type: 'memberChanged',
  member: member(name, status),
});
const event = (name: string): EngineNotice => ({
  type: 'event',
  event: { type: 'member-join', members: [member(name, 'alive')] },
});
const log = (text: string): EngineNotice => ({ type: 'log', level: 'INFO', text });
const done: EngineNotice = { type: 'done', request: 1, result: { type: 'ok' } };

const lost = (count: number): EngineNotice => ({ type: 'eventsLost', cause: 'backlog', count });

test('member changes precede the events about them, and results come last', () => {
  const outbox = new Outbox();

  for (const notice of [done, log('x'), event('a'), changed('a', 'alive')]) outbox.add(notice);

  expect(outbox.take()).toEqual([changed('a', 'alive'), event('a'), log('x'), done]);
  expect(outbox.isEmpty).toBe(true);
  expect(outbox.take()).toEqual([]);
});

test('repeated changes to a member are coalesced while the application is busy', () => {
  const outbox = new Outbox();

  for (let change = 0; change < 1_000_000; change += 1) outbox.add(changed('a', 'failed'));
  outbox.add({ type: 'memberForgotten', name: 'a' });
  outbox.add(changed('b', 'alive'));
  outbox.add(changed('a', 'alive'));

  expect(outbox.take()).toEqual([changed('b', 'alive'), changed('a', 'alive')]);
});

test('the oldest events and log lines are dropped and counted on overflow, but results are never dropped', () => {
  const outbox = new Outbox({ events: 3, logs: 2 });

  outbox.add(done);
  for (let index = 0; index < 10; index += 1) {
    outbox.add(event(`m${index}`));
    outbox.add(log(`l${index}`));
  }

  expect(outbox.take()).toEqual([
    lost(7),
    event('m7'),
    event('m8'),
    event('m9'),
    log('l8'),
    log('l9'),
    done,
  ]);
  expect(outbox.eventsDropped).toBe(7);
  expect(outbox.logsDropped).toBe(8);
});

test('the names and payloads of buffered events have their own limit', () => {
  const outbox = new Outbox({ eventBytes: 12 });
  const user = (name: string, bytes: number): EngineNotice => ({
    type: 'event',
    event: { type: 'user', ltime: 1, name, payload: new Uint8Array(bytes), coalesce: false },
  });

  for (const notice of [user('a', 4), event('m'), user('b', 4), user('c', 4)]) outbox.add(notice);

  expect(outbox.take()).toEqual([lost(1), event('m'), user('b', 4), user('c', 4)]);
  expect(outbox.eventsDropped).toBe(1);
  outbox.add(user('d', 11));
  expect(outbox.take()).toEqual([user('d', 11)]);
  for (const name of ['first', 'second', 'third']) outbox.add(user(name, 0));
  expect(outbox.take()).toEqual([lost(1), user('second', 0), user('third', 0)]);
});

test("a query's responses precede its completion, and the newest are dropped beyond the limit", () => {
  const outbox = new Outbox({ answers: 3, answerBytes: 10 });
  const ack = (from: string): EngineNotice => ({ type: 'queryAck', request: 1, from });
  const response = (from: string, bytes: number): EngineNotice => ({
    type: 'queryResponse',
    request: 1,
    from,
    payload: new Uint8Array(bytes),
  });
  const end: EngineNotice = {
    type: 'queryDone',
    request: 1,
    acks: 1,
    responses: 1,
    early: false,
  };

  const given = [done, ack('a'), response('a', 8), response('b', 3), ack('b'), ack('c'), end];
  for (const notice of given) outbox.add(notice);

  expect(outbox.take()).toEqual([done, ack('a'), response('a', 8), ack('b'), end]);
  expect(outbox.answersDropped).toBe(2);
  outbox.add(ack('d'));
  expect(outbox.take()).toEqual([ack('d')]);
});

test("one member's batches of calls leave room for those of others, and none is dropped", () => {
  const outbox = new Outbox({ memberCallBytes: 3_000 });
  const arrival = { from: 'a', replyTo: undefined, arrived: 0, stalledMs: 0 };

  outbox.add({ type: 'batch', content: new Uint8Array(3_000), ...arrival });

  expect([outbox.hasRoomFor('a'), outbox.hasRoomFor('b')]).toEqual([false, true]);
  expect(outbox.take()).toHaveLength(1);
  expect(outbox.hasRoomFor('a')).toBe(true);
});
