import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  canonicalNetwork,
  commonNetworks,
  coverAll,
  mergeNetworks,
  publicShare,
  withoutNetworks,
} from '../../src/network/addresses.js';

test.each([
  [['0.0.0.0/0'], 4],
  [['0.0.0.0/1', '128.0.0.0/1'], 4],
  [['::/0'], 6],
  [['::/1', '8000::/1'], 6],
  // The rest of the IPv6 address space is not in use.
  [['2000::/3'], 6],
] as const)('%j covers the whole IPv%i internet', (networks, version) => {
  expect(publicShare(networks, version)).toBe(1);
});

test('private networks are not part of the internet, and IP versions are separate', () => {
  expect(publicShare(['10.0.0.0/8', '192.168.0.0/16', '::/0'], 4)).toBe(0);
  expect(publicShare(['fd00::/8', '0.0.0.0/0'], 6)).toBe(0);
});

test.each([
  ['10.1.2.3/8', '10.0.0.0/8'],
  ['203.0.113.7', '203.0.113.7/32'],
  ['0.0.0.0/0', '0.0.0.0/0'],
  ['2001:DB8:0:0::1/32', '2001:db8::/32'],
  ['::ffff:10.0.0.1', '10.0.0.1/32'],
  ['1:2:3:4:5:6:7:8/64', '1:2:3:4::/64'],
  ['::/0', '::/0'],
])('%s becomes %s', (text, network) => {
  expect(canonicalNetwork(text)).toBe(network);
});

const network = fc
  .tuple(fc.nat(255), fc.integer({ min: 1, max: 8 }))
  .map(([first, bits]) => ({ first: first & (0xff << (8 - bits)), bits }));
const textOf = ({ first, bits }: { first: number; bits: number }) => `${first}.0.0.0/${bits}`;

test('splitting networks into halves in any order does not change the result', async () => {
  await fc.assert(
    fc.property(fc.array(network, { maxLength: 8 }), (networks) => {
      const halves = networks.flatMap(({ first, bits }) =>
        bits === 8
          ? [`${first}.0.0.0/9`, `${first}.128.0.0/9`]
          : [first, first + (0x80 >> bits)].map((each) => `${each}.0.0.0/${bits + 1}`),
      );

      expect(publicShare(halves.toReversed(), 4)).toBe(publicShare(networks.map(textOf), 4));
    }),
  );
});

test('networks cover an address if any of them contains it', async () => {
  await fc.assert(
    fc.property(fc.array(network, { maxLength: 8 }), fc.nat(255), (networks, first) => {
      const isCovered = networks.some((each) => (first & (0xff << (8 - each.bits))) === each.first);

      expect(coverAll(networks.map(textOf), [`${first}.1.2.3`])).toBe(isCovered);
    }),
  );
});

test('intersection and difference add up to the original networks', async () => {
  await fc.assert(
    fc.property(fc.array(network, { maxLength: 8 }), network, (networks, other) => {
      const all = networks.map(textOf);

      const common = commonNetworks(all, textOf(other));
      const rest = withoutNetworks(all, [textOf(other)]);

      expect(mergeNetworks([...common, ...rest])).toEqual(mergeNetworks(all));
      expect(common.every((each) => coverAll([textOf(other)], [each]))).toBe(true);
      expect(rest.flatMap((each) => commonNetworks([each], textOf(other)))).toEqual([]);
    }),
  );
});
