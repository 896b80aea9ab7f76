import { expect, test } from 'vitest';
import { judgeCertificate } from '../../src/caddy/certificate.js';
import { dnsHint } from '../../src/caddy/dns-hint.js';

const dayMs = 86_400_000;
const expiring = { state: 'up', warning: expect.stringContaining('expires on 1970-') };

test.each([
  [90, 20, { state: 'up' }],
  [90, 13, expiring],
  [0.5, 0.2, { state: 'up' }],
  [0.5, 0.05, expiring],
  [90, -1, { state: 'down', reason: expect.stringContaining('expired') }],
])('a certificate for %d days, with %d left', (days, left, verdict) => {
  const certificate = { issuer: 'CA', fromMs: 0, untilMs: days * dayMs, isTrusted: true };

  expect(judgeCertificate(certificate, (days - left) * dayMs)).toEqual(verdict);
});

test('only a name that resolves to another machine gets a hint', async () => {
  // An address resolves to itself, without a name server.
  expect(await dnsHint('203.0.113.9', '203.0.113.5')).toContain('resolves to 203.0.113.9');
  expect(await dnsHint('203.0.113.5', '203.0.113.5')).toBeUndefined();
});
