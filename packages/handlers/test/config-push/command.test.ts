import { join } from 'node:path';
import { beforeEach, expect, test } from 'vitest';
import { agentWith } from '../rollout-commands/fake-coordinator.js';
import { run } from '../rollout-commands/run.js';
import { fileSetOf, testDir, writeTree } from '../shared/files.js';

let dir: string;
beforeEach(() => {
  dir = testDir();
  writeTree(dir, {
    'tls.key': 'key',
    'tls.crt': 'crt',
    'a,b': '',
    'keys/server.pem': `-----BEGIN EC PRIVATE KEY-----\n${'A'.repeat(64)}`,
    'signing.asc': `-----BEGIN PGP PRIVATE KEY BLOCK-----\nComment: a-b\n\n${'A'.repeat(64)}`,
    'db.env': 'PASSWORD=a',
    'etc/tls.crt': 'other',
    'etc/conf.d/a': 'a',
    'etc/notes.md': '',
    'etc/.git/config': '',
    'etc/.tserfignore': '*.md',
    'links/link': '→ /etc/shadow',
    'spaces/a b': '',
  });
});

async function push(sources: string, path: string) {
  const agent = agentWith();
  const files = sources.split(' ').map((name) => join(dir, name));
  const { code, stdout } = await run(['push', ...files, `-path=${path}`], agent);
  return { code, stdout, staged: agent.inputOf('stage') };
}

test.for<[string, string, string, Record<string, string>]>([
  ['tls.key', '/etc/a', '/etc/a', { a: 'key' }],
  ['tls.key', '/etc/', '/etc/tls.key', { 'tls.key': 'key' }],
  ['tls.key tls.crt', '/etc', '/etc/{tls.crt,tls.key}', { 'tls.crt': 'crt', 'tls.key': 'key' }],
  ['etc', '/etc/app', '/etc/app/', { 'tls.crt': 'other', 'conf.d/a': 'a' }],
])('%s to %s is the resource %s', async ([sources, path, resource, texts]) => {
  const { manifest } = fileSetOf(texts);

  expect((await push(sources, path)).staged).toMatchObject({ resource, content: { manifest } });
});

test.for([
  ['etc tls.key', '/etc', 'etc is a directory: push it on its own'],
  ['tls.crt etc/tls.crt', '/etc', 'two files are named tls.crt'],
  ['tls.crt a,b', '/etc', 'a,b contains a comma'],
  ['keys', '/etc', '/etc/server.pem contains a private key: specify -secret'],
  ['signing.asc', '/etc/test/a', '/etc/test/a contains a private key'],
  ['db.env', '/etc/', '/etc/db.env contains credentials: specify -secret'],
  ['db.env', '/etc/default/db', '/etc/default/db contains credentials'],
  ['links', '/etc', 'link is a link'],
  ['spaces', '/etc', "'/etc/a b' is not an absolute path"],
  ['etc', 'etc', "'etc' is not an absolute path"],
  ['tls.crt tls.key', 'etc', 'is not an absolute path'],
])('%s to %s is refused: %s', async ([sources = '', path = '', message = '']) => {
  expect(await push(sources, path)).toEqual({
    code: 1,
    stdout: expect.stringContaining(message),
    staged: undefined,
  });
});
