import { expect, test } from 'vitest';
import { options } from '../../src/config-push/options.js';

const issuesOf = (...paths: string[]) =>
  options.safeParse({ files: paths.map((path) => ({ path })) }).error?.issues;

test.each([
  ['/etc/nginx/*', '/etc/nginx/shop.conf'],
  ['/etc/nginx/*', '/etc/nginx/*.conf'],
  ['/etc/shop.conf', '/etc/shop.conf'],
  ['/etc/**', '/etc/nginx/**/*.conf'],
  ['/etc/**/*.conf', '/etc/shop.conf'],
])('a files entry that could never apply is an error: %s, then %s', (earlier, later) => {
  expect(issuesOf('/other', earlier, later)).toMatchObject([
    {
      path: ['files', 2, 'path'],
      message: expect.stringContaining(`the earlier entry '${earlier}'`),
    },
  ]);
});

test.each([
  ['/etc/nginx/shop.conf', '/etc/nginx/*'],
  ['/etc/nginx/*.conf', '/etc/nginx/*'],
  ['/etc/*', '/etc/nginx/shop.conf'],
  ['/etc/*', '/etc/**'],
])('files entries may overlap: %s, then %s', (earlier, later) => {
  expect(issuesOf(earlier, later)).toBeUndefined();
});

test('`drain` needs a valid `service`', () => {
  const issues = (rule: object) =>
    options.safeParse({ files: [{ path: '/a', ...rule }] }).error?.issues;

  expect(issues({ drain: '1s', service: 'shop' })).toBeUndefined();
  expect(issues({ drain: '1s' })).toMatchObject([
    { path: ['files', 0, 'drain'], message: expect.stringContaining("add 'service: NAME'") },
  ]);
  expect(issues({ service: 'shop,blog' })).toMatchObject([{ path: ['files', 0, 'service'] }]);
});
