import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { Permission } from '../../src/sg/group.js';
import { findOpenings } from '../../src/sg/openings.js';
import { group } from './groups.js';

const openingsOf = (...texts: readonly string[]) =>
  findOpenings(group('sg-a', texts).rules).map(({ version, protocol, ports, share, rules }) => ({
    what: `${protocol} ${ports.first}-${ports.last} over IPv${version}`,
    percent: Math.round(share * 100),
    rules: rules.map(({ id }) => id),
  }));

test('rules for the two halves of the internet count as open to the whole internet', () => {
  expect(openingsOf('tcp 22 from 0.0.0.0/1', 'tcp 20-25 from 128.0.0.0/1')).toEqual([
    { what: 'tcp 20-21 over IPv4', percent: 43, rules: ['sg-a-2'] },
    { what: 'tcp 22-22 over IPv4', percent: 100, rules: ['sg-a-1', 'sg-a-2'] },
    { what: 'tcp 23-25 over IPv4', percent: 43, rules: ['sg-a-2'] },
  ]);
  expect(openingsOf('tcp 22 from ::/1', 'tcp 22 from 8000::/1')).toEqual([
    { what: 'tcp 22-22 over IPv6', percent: 100, rules: ['sg-a-1'] },
  ]);
});

test('a rule for all protocols is reported as a single opening', () => {
  expect(openingsOf('all from 0.0.0.0/0', 'tcp 22 from 10.0.0.0/8')).toEqual([
    { what: 'all 0-65535 over IPv4', percent: 100, rules: ['sg-a-1'] },
  ]);
});

test('negligible rules are not reported', () => {
  expect(openingsOf('tcp 22 from 198.51.100.0/24', 'tcp 22 from 0.0.0.0/0')).toEqual([
    { what: 'tcp 22-22 over IPv4', percent: 100, rules: ['sg-a-2'] },
  ]);
});

test.each([
  'tcp 22 from 198.51.100.0/24',
  'all from 10.0.0.0/8',
  'all from self',
  'all to 0.0.0.0/0',
])('"%s" opens nothing to the world', (text) => {
  expect(openingsOf(text)).toEqual([]);
});

/**
 * Each of these ten blocks has 3.6% of the public addresses, so it takes two to cross the
 * threshold.
 */
const rule = fc
  .record({ block: fc.integer({ min: 2, max: 11 }), first: fc.nat(9), length: fc.nat(9) })
  .map(({ block, first, length }) => ({
    block,
    permission: {
      direction: 'in',
      protocol: 'tcp',
      ports: { first, last: first + length },
      peer: { type: 'network', cidr: `${block * 8}.0.0.0/5` },
    } satisfies Permission,
  }));

test('a port is open if its rules together admit enough addresses', async () => {
  await fc.assert(
    fc.property(fc.array(rule, { maxLength: 6 }), fc.nat(20), (rules, port) => {
      const has = ({ first, last }: { first: number; last: number }) =>
        first <= port && port <= last;
      const blocks = rules
        .filter(({ permission }) => has(permission.ports))
        .map(({ block }) => block);

      const openings = findOpenings(rules.map(({ permission }) => permission));

      expect(openings.some(({ ports }) => has(ports))).toBe(new Set(blocks).size > 1);
    }),
  );
});
