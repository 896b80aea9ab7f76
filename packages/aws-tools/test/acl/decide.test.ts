import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { AclRule } from '../../src/acl/acl.js';
import { findDenial } from '../../src/acl/decide.js';

/** Rules that cover parts of a network with eight addresses and five ports. */
const rules = fc
  .uniqueArray(
    fc.record({
      number: fc.integer({ min: 1, max: 20 }),
      isAllowed: fc.boolean(),
      protocol: fc.constantFrom('tcp', 'udp', 'all'),
      first: fc.nat(4),
      length: fc.nat(4),
      address: fc.nat(7),
      bits: fc.integer({ min: 29, max: 32 }),
    }),
    { maxLength: 8, selector: ({ number }) => number },
  )
  .map((all) =>
    all.map(
      ({ number, isAllowed, protocol, first, length, address, bits }): AclRule => ({
        number,
        direction: 'in',
        isAllowed,
        protocol,
        ports: protocol === 'all' ? { first: 0, last: 65_535 } : { first, last: first + length },
        network: `10.0.0.${address & (0xff << (32 - bits))}/${bits}`,
      }),
    ),
  );

/** A reference model of how AWS evaluates one packet. */
function deciding(all: readonly AclRule[], address: number, port: number): AclRule | undefined {
  return all
    .toSorted((a, b) => a.number - b.number)
    .find(({ protocol, ports, network }) => {
      const [base = '', bits = ''] = network.split('/');
      const mask = 0xff << (32 - Number(bits));
      return (
        protocol !== 'udp' &&
        ports.first <= port &&
        port <= ports.last &&
        (address & mask) === Number(base.split('.')[3])
      );
    });
}

test('finds the same first denial as evaluating each packet individually', async () => {
  await fc.assert(
    fc.property(rules, (all) => {
      const packets = [0, 1, 2, 3, 4, 5, 6, 7].flatMap((address) =>
        [0, 1, 2, 3, 4].map((port) => deciding(all, address, port)),
      );
      const denials = packets.filter((rule) => rule?.isAllowed !== true);
      const numbers = denials.map((rule) => rule?.number ?? Number.POSITIVE_INFINITY);

      const traffic = { direction: 'in', protocol: 'tcp', ports: { first: 0, last: 4 } } as const;
      const found = findDenial(all, { ...traffic, networks: ['10.0.0.0/29'] });

      expect(found === undefined).toBe(denials.length === 0);
      if (found !== undefined) {
        expect(found.rule?.number ?? Number.POSITIVE_INFINITY).toBe(Math.min(...numbers));
      }
    }),
  );
});
