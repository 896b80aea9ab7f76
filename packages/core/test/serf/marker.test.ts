import { expect, test } from 'vitest';
import { asksForCrashWatch, hasMarker, hasNoAgent, withMarker } from '../../src/serf/marker.js';
import { decodeTags, encodeTags } from '../../src/wire/tags.js';

test.each([true, false])('the marker does not change the decoded tags: %j', (crashWatch) => {
  const meta = withMarker(encodeTags({ role: 'web' }, 5), { crashWatch });

  expect([hasMarker(meta), asksForCrashWatch(meta)]).toEqual([true, crashWatch]);
  expect({ ...decodeTags(meta) }).toEqual({ role: 'web' });
});

test.each([
  ['a member of Serf', encodeTags({ role: 'web' }, 5)],
  ['a tag that ends with the same byte', encodeTags({ role: '\x01' }, 5)],
  ['an old member, whose metadata is its role', encodeTags({ role: 'web\x01' }, 2)],
  ['no metadata', new Uint8Array()],
  ['damaged metadata', Uint8Array.of(0xff, 0xdf, 1)],
])('%s has no marker', (_what, meta) => {
  expect(hasMarker(meta)).toBe(false);
});

test('no marker is added to metadata that is full', () => {
  const full = new Uint8Array(512).fill(0xff);

  expect(withMarker(full, { crashWatch: true })).toBe(full);
});

test.each([
  ['a library member', withMarker(encodeTags({}, 5), { crashWatch: true, hasAgent: false }), true],
  ['a member of Serf', encodeTags({ role: 'web' }, 5), true],
  ['an agent', withMarker(encodeTags({}, 5), { crashWatch: true }), false],
  ['a member whose tags leave no room', new Uint8Array(512).fill(0xff), false],
  ['a member with protocol 2', encodeTags({ role: 'web' }, 2), false],
])('whether %s is known to have no agent', (_what, meta, expected) => {
  expect(hasNoAgent(meta)).toBe(expected);
});
