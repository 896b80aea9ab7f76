import { execFileSync, spawn } from 'node:child_process';
import { chmodSync, closeSync, existsSync, openSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { CallError } from '@tserf/client';
import { FileSet } from '@tserf/rollout/commands';
import { beforeEach, describe, expect, test } from 'vitest';
import { agentWith } from '../rollout-commands/fake-coordinator.js';
import { run } from '../rollout-commands/run.js';
import { fileSetOf, limits, testDir, writeTree } from '../shared/files.js';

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

describe('the mode of a new file', () => {
  const pushedWith = (mode: number) => ({
    last: { atMs: 1, files: [{ name: 'a', mode }] },
    hasOlderNodes: false,
  });
  const olderAgent = new CallError('INCOMPATIBLE', 'unknown request');
  const statusOf = (desired?: string) => ({
    resources: [{ resource: '/etc/a', nodes: [{ name: 'web-1', desired, isCurrent: true }] }],
  });

  async function expectPush(source: string, answers: Record<string, unknown[]>, mode: number) {
    const agent = agentWith(answers);
    const { code, stderr } = await run(['push', source, '-path=/etc/a'], agent);
    const { manifest } = FileSet.of(new Map([['a', Buffer.from('key')]]), limits, () => mode);
    expect([code, agent.inputOf('stage')]).toMatchObject([0, { content: { manifest } }]);
    return stderr.match(/^Note: [a-z ]+/m)?.[0];
  }

  const limited = 'Note: as private as the source';
  const wider = 'Note: more readable than the source';

  test.for<[string, string, string, Record<string, unknown[]>, string?]>([
    ['at first', '600', '600', {}, limited],
    ['at first', '400', '600', {}, limited],
    ['at first', '660', '640', {}, limited],
    ['at first', '750', '750', {}, limited],
    ['at first', '666', '644', {}],
    ['after 600', '644', '600', { pushedModes: [pushedWith(0o600)] }],
    ['after 644', '600', '644', { pushedModes: [pushedWith(0o644)] }, wider],
    ['after 775', '644', '755', { pushedModes: [pushedWith(0o775)] }],
    [
      'after a push to older nodes',
      '600',
      '644',
      { pushedModes: [{ last: { atMs: 1 }, hasOlderNodes: true }] },
      wider,
    ],
    [
      'at first, on an older agent',
      '600',
      '600',
      { pushedModes: [olderAgent], status: [statusOf()] },
      limited,
    ],
    [
      'later, on an older agent',
      '600',
      '644',
      { pushedModes: [olderAgent], status: [statusOf('1')] },
      wider,
    ],
  ])('%s, from a source with %s, is %s', async ([, source, mode, answers, note]) => {
    chmodSync(join(dir, 'tls.key'), source);

    expect(await expectPush(join(dir, 'tls.key'), answers, Number.parseInt(mode, 8))).toBe(note);
  });

  test.for(['600', '644'])(
    'must be given for a source with %s if no live node knows that of the last push',
    async (source) => {
      chmodSync(join(dir, 'tls.key'), source);
      const agent = agentWith({ pushedModes: [{ last: { atMs: 1 }, hasOlderNodes: false }] });
      const line = ['push', join(dir, 'tls.key'), '-path=/etc/a'];

      const refusal = await run(line, agent);

      expect([refusal.code, agent.inputOf('stage')]).toEqual([1, undefined]);
      expect(refusal.stdout).toMatch(/no live node knows.*-mode.*tserf push forget \/etc\/a/);
      expect((await run([...line, '-mode=640'], agent)).code).toBe(0);
    },
  );

  test('does not hold up a change of the operators if no live node knows it', async () => {
    const agent = agentWith({
      signing: [{ action: 'admin', signatures: 'require' }],
      pushedModes: [{ last: { atMs: 1 }, hasOlderNodes: false }],
    });

    const key = join(dir, 'id');
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', key]);
    const signing = [`-identity=${key}`, '-trust-domain=test'];

    const result = await run(['push', join(dir, 'tls.crt'), '-path=/etc/a', ...signing], agent);

    expect(agent.inputOf('stage'), result.stdout).toMatchObject({ resource: '/etc/a' });
  });

  test('comes with a warning if older nodes would not apply it to an existing file', async () => {
    chmodSync(join(dir, 'tls.key'), 0o600);
    const agent = agentWith({ pushedModes: [{ last: null, hasOlderNodes: true }] });

    const { stderr } = await run(['push', join(dir, 'tls.key'), '-path=/etc/a'], agent);

    expect(stderr).toContain('Warning: on nodes with an older tserf');
  });

  test('does not depend on that of a pipe', async () => {
    execFileSync('mkfifo', [join(dir, 'pipe')]);
    chmodSync(join(dir, 'pipe'), 0o700);
    spawn('sh', ['-c', 'printf key > pipe'], { cwd: dir });
    expect(await expectPush(join(dir, 'pipe'), {}, 0o644)).toBeUndefined();
  });

  test.skipIf(!existsSync('/dev/fd'))('does not depend on that of a here-document', async () => {
    chmodSync(join(dir, 'tls.key'), 0o600);
    const file = openSync(join(dir, 'tls.key'), 'r');
    rmSync(join(dir, 'tls.key'));
    expect(await expectPush(`/dev/fd/${file}`, {}, 0o644)).toBeUndefined();
    closeSync(file);
  });
});

test('an endless source is refused at the size limit', async () => {
  const { code, stdout } = await run(['push', '/dev/zero', '-path=/etc/a'], agentWith());

  expect({ code, stdout }).toEqual({
    code: 1,
    stdout: expect.stringContaining('exceeds the limit of'),
  });
});
