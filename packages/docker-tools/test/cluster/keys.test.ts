import { expect, test } from 'vitest';
import { parseKeys } from '../../src/cluster/keys.js';

const key = 'T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s=';
const other = Buffer.alloc(16, 7).toString('base64');
const show = (text: string) => parseKeys(text).map((each) => Buffer.from(each).toString('base64'));

test('reads keys from the output of keygen, a keyring and a configuration file', () => {
  expect(show(`${key}\n`)).toEqual([key]);
  expect(show(JSON.stringify([key, other]))).toEqual([key, other]);
  expect(show(JSON.stringify({ node_name: 'a', encrypt_key: key }))).toEqual([key]);
});

test.each(['', 'c2hvcnQ=', '[]', '{}', '[1]', '{"encrypt_key": 5}', `[${key}`, `${key}${key}`])(
  'rejects a file without a key and does not print its contents: %s',
  (text) => {
    expect(() => parseKeys(text)).toThrow(/^the file contains no encryption key$/);
  },
);
