import { expect, test } from 'vitest';
import { placeIn, reasonOf } from '../../src/system/reason-of.js';

const refused = new Error('connect ECONNREFUSED 127.0.0.1:80');

test.each([
  [new Error('no such version'), 'no such version'],
  [new TypeError(), 'TypeError'],
  [new TypeError('fetch failed', { cause: refused }), `fetch failed: ${refused.message}`],
  [new AggregateError([refused]), refused.message],
  [
    new Error(`cannot load: ${refused.message}`, { cause: refused }),
    `cannot load: ${refused.message}`,
  ],
  [{ status: 500, request: { token: 'x' } }, '{ status: 500, request: [Object] }'],
  [null, 'null'],
  ['two\nlines', 'two\\nlines'],
])('%o is described in one line', (thrown, reason) => {
  expect(reasonOf(thrown)).toBe(reason);
});

test('the line of an error is found in a module whose path has a space', () => {
  const error = Object.assign(new Error('x'), {
    stack: 'Error: x\n    at file:///my%20app/a.mjs:3:17',
  });

  expect(placeIn(error, '/my app/a.mjs')).toBe('3:17');
});
