import { expect, test } from 'vitest';
import { isHostName } from '../../src/net/host-name.js';
import { canonicalIp, sourceHost } from '../../src/net/ip.js';

test.each([
  ['::ffff:10.0.0.1', '10.0.0.1'],
  ['10.0.0.1', '10.0.0.1'],
  ['fe80::1%eth0', 'fe80::1'],
  ['::1', '::1'],
])('the source address %s is normalized to %s', (address, host) => {
  expect(sourceHost(address)).toBe(host);
});

test.each([
  ['0:0:0:0:0:0:0:1', '::1'],
  ['::FFFF:10.0.0.1', '10.0.0.1'],
  ['FD00::A', 'fd00::a'],
  ['fe80::1%lo', 'fe80::1'],
  ['127.1', undefined],
  ['localhost', undefined],
  ['', undefined],
])('the literal %j is normalized to %j', (text, host) => {
  expect(canonicalIp(text)).toBe(host);
});

test.each(['localhost', 'a.b.c', 'a.b.', 'x_y', 'a-b.example', '1.example', '_srv.x'])(
  '%j is a valid host name',
  (text) => expect(isHostName(text)).toBe(true),
);

test.each([
  '',
  '.',
  ' a',
  'a b',
  'a/b',
  'a..b',
  '-a',
  'a-',
  '127.1',
  '1.2.3.4.5',
  '0x7f.1',
  'a.0x1',
  '1:2:3',
  '%',
  `${'a'.repeat(64)}.b`,
])('%j is not a valid host name', (text) => expect(isHostName(text)).toBe(false));
