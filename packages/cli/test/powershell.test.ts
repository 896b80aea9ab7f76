import { expect, test } from 'vitest';
import { joinSplitFlags } from '../src/main/powershell.js';

// The arguments as PowerShell 7.6 passes them.
test.each([
  ['-node=foo -bind=127 .0.0.1:5000', '-node=foo -bind=127.0.0.1:5000'],
  ['-config-file=a .b.yaml', '-config-file=a.b.yaml'],
  ['-config-file= .\\a.yaml -x= ..\\a', '-config-file=.\\a.yaml -x=..\\a'],
  ['-config-dir=C: \\x.y\\z', '-config-dir=C:\\x.y\\z'],
  ['-join=web: 7946 -artifact=https: //a.b/c', '-join=web:7946 -artifact=https://a.b/c'],
])('the split flags in %s are joined', (split, whole) => {
  expect(joinSplitFlags(split.split(' '))).toEqual(whole.split(' '));
});

test.each([
  'push -to=role=lb .\\haproxy.cfg',
  'push -path=/a.cfg .env',
  'push --to=role=lb .env',
  'config check -elsewhere .config',
  'config check -with=a .',
  'exec -- ls -sort=size .git',
])('%s is left unchanged', (line) => {
  expect(joinSplitFlags(line.split(' '))).toEqual(line.split(' '));
});
