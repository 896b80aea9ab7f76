import { expect, test } from 'vitest';
import { options } from '../../src/config-push/options.js';

const issuesOf = (...paths: string[]) =>
  options.safeParse({ files: paths.map((path) => ({ path })) }).error?.issues;

test.each([
  ['/etc/nginx/*', '/etc/nginx/shop.conf'],
  ['/etc/nginx/*', '/etc/nginx/*.conf'],
  ['/etc/shop.conf', '/etc/shop.conf'],
])('an entry of files that could never apply is an error: %s, then %s', (earlier, later) => {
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
])('entries of files may overlap: %s, then %s', (earlier, later) => {
  expect(issuesOf(earlier, later)).toBeUndefined();
});
