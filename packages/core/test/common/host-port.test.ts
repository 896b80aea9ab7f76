import { expect, test } from 'vitest';
import { parsePort, suggestHostPort } from '../../src/common/host-port.js';

test.each([
  ['', 0],
  ['7373', 7_373],
  ['+80', 80],
] as const)('parses the port %j as %d', (text, port) => {
  expect(parsePort(text)).toBe(port);
});

test.each([
  ['65536', 'address 65536: invalid port'],
  ['-1', 'address -1: invalid port'],
  ['http', 'lookup tcp/http: unknown port'],
] as const)('%j is not a port', (text, reason) => {
  expect(() => parsePort(text)).toThrow(reason);
});

test.each([
  ['::1', '[::1]:7373'],
  ['[::1]', '[::1]:7373'],
  ['::1:7373', '[::1]:7373'],
  ['fe80::2:17373', '[fe80::2]:17373'],
  ['2001:db8::1234', '[2001:db8::1234]:7373'],
  ['10.0.0.5', '10.0.0.5:7373'],
  ['web-1.example', 'web-1.example:7373'],
  ['7374', '127.0.0.1:7374'],
  ['http://10.0.0.5:7373/', '10.0.0.5:7373'],
  ['', undefined],
  ['a:b:c', undefined],
  ['[::1', undefined],
])('the suggested correction for %j is %s', (text, address) => {
  expect(suggestHostPort(text, 7373)).toBe(address);
});
