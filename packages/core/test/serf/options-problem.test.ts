import { describe, expect, test } from 'vitest';
import { serfDefaults } from '../../src/serf/options.js';
import { type NodeSettings, optionsProblem } from '../../src/serf/options-problem.js';
import { profiles, type SwimProfile } from '../../src/swim/options.js';

const problemOf = (serf: Partial<NodeSettings>, swim: Partial<SwimProfile> = {}) =>
  optionsProblem({ ...serfDefaults, swim: { ...profiles.lan, ...swim }, ...serf });

test.each(Object.values(profiles))('the defaults of every profile are valid', (swim) => {
  expect(problemOf({ swim })).toBeUndefined();
});

test('an interval of 0 disables a loop', () => {
  const off = { probeIntervalMs: 0, gossipIntervalMs: 0, pushPullIntervalMs: 0 };

  expect(problemOf({}, off)).toBeUndefined();
});

test.each([2, 3, 4, 5])('protocol version %d is valid', (protocol) => {
  expect(problemOf({ protocol })).toBeUndefined();
});

test('an out-of-range protocol version is rejected with the valid range', () => {
  expect(problemOf({ protocol: 1 })).toBe("Protocol version '1' too low. Must be in range: [2, 5]");
  expect(problemOf({ protocol: 6 })).toBe(
    "Protocol version '6' too high. Must be in range: [2, 5]",
  );
});

test('tags can use up to 512 bytes of metadata', () => {
  // The overhead is 0xff, a one-entry map header, "k" (2 bytes), and the three-byte header of a
  // string longer than 255 bytes.
  const overhead = 1 + 1 + 2 + 3;
  const tagsOf = (bytes: number) => ({ k: 'x'.repeat(bytes - overhead) });

  expect(problemOf({ tags: tagsOf(512) })).toBeUndefined();
  expect(problemOf({ tags: tagsOf(513) })).toBe(
    'Encoded length of tags exceeds limit of 512 bytes',
  );
});

test('below protocol version 3 only the role is sent, so only its length counts', () => {
  expect(problemOf({ protocol: 2, tags: { role: 'web', note: 'x'.repeat(600) } })).toBeUndefined();
});

test('a user event limit above what members accept is rejected', () => {
  expect(problemOf({ userEventSizeLimit: 9_216 })).toBeUndefined();
  expect(problemOf({ userEventSizeLimit: 9_217 })).toBe(
    'user event size limit exceeds limit of 9216 bytes',
  );
});

describe('the error for an invalid option names it:', () => {
  test.each<[string, Partial<SwimProfile>]>([
    ['retransmitMult', { retransmitMult: 0 }],
    ['retransmitMult', { retransmitMult: 1.5 }],
    ['indirectChecks', { indirectChecks: -1 }],
    ['gossipNodes', { gossipNodes: '3' as unknown as number }],
    ['gossipIntervalMs', { gossipIntervalMs: Number.NaN }],
    ['streamTimeoutMs', { streamTimeoutMs: 0 }],
    ['probeTimeoutMs', { probeTimeoutMs: 1_000 }],
  ])('swim.%s %j', (name, changes) => {
    expect(problemOf({}, changes)).toContain(`swim.${name}`);
  });

  test.each<[string, Partial<NodeSettings>]>([
    ['reapIntervalMs', { reapIntervalMs: Number.POSITIVE_INFINITY }],
    ['querySizeLimit', { querySizeLimit: undefined as unknown as number }],
    ['queryResponseStreamLimit', { queryResponseStreamLimit: 2 ** 24 + 1 }],
    ['queryTimeoutMult', { queryTimeoutMult: 0 }],
    ['disableCoordinates', { disableCoordinates: 1 as unknown as boolean }],
  ])('serf.%s %j', (name, changes) => {
    expect(problemOf(changes)).toContain(`serf.${name}`);
  });
});
