import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  formatProviderAddress,
  isSecretKey,
  maskSecrets,
  type ProviderAddress,
  ProviderError,
  parseProviderAddress,
} from '../../src/node/provider-address.js';

describe('a provider address', () => {
  test.each([
    [
      'provider=aws tag_key=tserf:cluster tag_value=c1',
      { tag_key: 'tserf:cluster', tag_value: 'c1' },
    ],
    ['  tag_value=c1\tprovider=aws\n', { tag_value: 'c1' }],
    ['provider=aws tag_value="web servers" a=b', { tag_value: 'web servers', a: 'b' }],
    [String.raw`provider=aws a="say \"hi\" \\o/" b=`, { a: String.raw`say "hi" \o/`, b: '' }],
    ['provider=aws endpoint=http://x/?a=b', { endpoint: 'http://x/?a=b' }],
  ])('%j is split at whitespace', (text, keys) => {
    expect(parseProviderAddress(text)).toEqual({ provider: 'aws', keys });
  });

  test.each([
    ['provider=aws tag_key=a tag_key=b', "'tag_key' is given twice"],
    ['provider=aws tag_key', "'tag_key' is not KEY=VALUE (quote values that contain spaces)"],
    ['provider=aws a=web servers', "'servers' is not KEY=VALUE (quote values that contain spaces)"],
    ['provider=aws =b', "'=b' is not KEY=VALUE (quote values that contain spaces)"],
    ['provider=aws a="b', "the value of 'a' has no closing quote"],
    ['provider=aws a="b"c=d', "missing space after the value of 'a'"],
    ['tag_key=provider=x', "'provider' is missing"],
    ['provider= a=b', "'provider' is missing"],
    [
      'provider=aws secret_access_key= hunter2',
      "the text after 'secret_access_key' is not KEY=VALUE (quote values that contain spaces)",
    ],
  ])('%j is refused, and the message names the key', (text, message) => {
    expect(() => parseProviderAddress(text)).toThrow(new ProviderError(message));
  });
});

const keyNames = fc.stringMatching(/^[a-z_]{1,12}$/).filter((key) => key !== 'provider');
const addresses: fc.Arbitrary<ProviderAddress> = fc.record({
  provider: fc.string({ minLength: 1 }),
  keys: fc.dictionary(keyNames, fc.string({ unit: 'grapheme' }), { noNullPrototype: true }),
});

test('formatting and parsing an address round-trips', async () => {
  await fc.assert(
    fc.property(addresses, (address) => {
      expect(parseProviderAddress(formatProviderAddress(address))).toEqual(address);
    }),
  );
});

test('masking replaces the values of secret keys and nothing else', async () => {
  const secretKeys = fc.constantFrom(
    'access_key_id',
    'secret_access_key',
    'session_token',
    'password',
  );

  await fc.assert(
    fc.property(addresses, secretKeys, fc.string(), ({ provider, keys }, key, secret) => {
      const masked = maskSecrets(
        formatProviderAddress({ provider, keys: { ...keys, [key]: secret } }),
      );

      const expected = Object.entries({ ...keys, [key]: secret }).map(([name, value]) =>
        isSecretKey(name) ? [name, '***'] : [name, value],
      );
      expect(parseProviderAddress(masked)).toEqual({
        provider,
        keys: Object.fromEntries(expected),
      });
    }),
  );
});

test('an invalid address never reveals its secret, either when masked or in the error', async () => {
  const pieces = fc.array(
    fc.constantFrom(' ', '"', '\\', '=', 'a', 'a=', 'provider=aws ', 'token='),
  );

  await fc.assert(
    fc.property(pieces, pieces, (before, after) => {
      const text = `${before.join('')} token=hunter2${after.join('')}`;
      // Skip prefixes with quotes, which could make the secret part of another key's value.
      fc.pre((before.join('').match(/"/g) ?? []).length === 0);

      expect(maskSecrets(text)).not.toContain('hunter2');
      try {
        parseProviderAddress(text);
      } catch (error) {
        expect(String(error)).not.toContain('hunter2');
      }
    }),
  );
});

test('an address without a provider stays as it is', () => {
  expect(maskSecrets('10.0.0.5:7946 web-1/[::1]:7946')).toBe('10.0.0.5:7946 web-1/[::1]:7946');
});
