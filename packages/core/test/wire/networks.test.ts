import { describe, expect, test } from 'vitest';
import { addressBytes } from '../../src/wire/endpoint.js';
import { Networks } from '../../src/wire/networks.js';

describe('a list of networks', () => {
  const networks = new Networks(['10.1.0.0/16', '192.168.7.128/25', 'fd00::/8', '172.16.0.5']);

  test.each([
    '10.1.0.0',
    '10.1.255.255',
    '192.168.7.128',
    '192.168.7.255',
    'fd12::1',
    '172.16.0.5',
    '::ffff:10.1.2.3',
  ])('includes %s', (host) => {
    expect(networks.includes(host)).toBe(true);
    expect(networks.contains(addressBytes(host, 'mapped'))).toBe(true);
  });

  test.each(['10.2.0.1', '192.168.7.127', 'fe80::1', '::1', '11.1.0.1', '172.16.0.6'])(
    'does not include %s',
    (host) => {
      expect(networks.includes(host)).toBe(false);
      expect(networks.contains(addressBytes(host, 'short'))).toBe(false);
    },
  );

  test('does not include strings that are not addresses', () => {
    expect(networks.includes('example.org')).toBe(false);
    expect(networks.contains(new Uint8Array(5))).toBe(false);
  });
});

test('a network of all IPv4 addresses includes no IPv6 address', () => {
  const networks = new Networks(['0.0.0.0/0']);

  expect(networks.includes('203.0.113.9')).toBe(true);
  expect(networks.includes('2001:db8::1')).toBe(false);
});

test.each([
  '10.0.0.0/33',
  '10.0.0/8',
  'nonsense/8',
  '::1/129',
  '10.0.0.0/-1',
  '10.0.0.0/',
  '10.0.0.0/a',
  '',
])('"%s" is refused with a message that names it', (text) => {
  expect(() => new Networks([text])).toThrow(`invalid network "${text}"`);
});

test('a network of IPv4-mapped addresses counts as IPv4', () => {
  expect(new Networks(['::ffff:10.0.0.0/104']).includes('10.1.2.3')).toBe(true);
  expect(() => new Networks(['::ffff:10.0.0.0/8'])).toThrow(RangeError);
});
