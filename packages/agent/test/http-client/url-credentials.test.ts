import { expect, test } from 'vitest';
import { checkTargetShape } from '../../src/health/check-schema.js';

const { http } = checkTargetShape;

test.for([
  ['http://ada:p/w@host/a', 'http://ada:p%2Fw@host/a'],
  ['http://ada:p%2Fw@host/a', 'http://ada:p%2Fw@host/a'],
  ['http://ada:p#w?@host:80', 'http://ada:p%23w%3F@host:80'],
  ['http://ada:pw/@host', 'http://ada:pw%2F@host'],
])('a check reads %s as %s', ([url, expected]) => {
  expect(http.parse(url)).toBe(expected);
});

test.for([
  'http://host/app@1.tgz',
  'http://host:80/@scope/app',
  'http://host:80/?user=ada@example.com',
  'http://127.0.0.1:8080/users/ada@example.com',
  'http://localhost:8080/logo@2x.png',
  'http://[::1]/logo@2x.png',
])('the @ in %s does not end credentials', (url) => {
  expect(http.parse(url)).toBe(url);
});

test.for([
  'http://ada:12/pw@host',
  'http://ada:/pw@host',
  'http://ada:p@w/x@host',
  'http://ada:p/w@host/app@1.tgz',
])('%s is ambiguous', (url) => {
  expect(http.safeParse(url).error?.message).toContain('percent-encode');
});
