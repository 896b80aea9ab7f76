// @module-tag ci
import * as fs from 'node:fs';
import { join } from 'node:path';
import type { VersionSpec } from '@tserf/rollout';
import { Operators } from '@tserf/signing';
import { describe, expect, test } from 'vitest';
import { TestKey } from '../../../signing/test/keys.js';
import { encryptSecret } from '../../src/shared/secrets/encryption.js';
import { readTree, testDir, writeTree } from '../shared/files.js';
import { openStore, specFor, step, testNode } from './test-node.js';

await openStore();

const everything = { path: '/etc/**' };
const pair = '/etc/{tls.crt,tls.key}';
const oldPair = { 'tls.crt': '1', 'tls.key': '1' };
const modeOf = (dir: string, name: string) => fs.statSync(join(dir, name)).mode & 0o777;

test('a certificate and its key change together, before one reload', async () => {
  const reload = 'cd $(dirname $LOG)/etc; echo $(cat tls.crt tls.key) >> $LOG; cmp tls.crt tls.key';
  const rules = Object.keys(oldPair).map((name) => ({ path: `/etc/${name}`, reload }));
  const node = await testNode(rules, oldPair);
  const good = specFor(pair, { 'tls.crt': '2', 'tls.key': '2' });
  const bad = specFor(pair, { 'tls.crt': '3', 'tls.key': '4' });

  await node.push(good);
  await expect(node.push(bad)).rejects.toThrow("the hook 'reload' failed");
  await node.undo(bad, good);

  expect(node.log()).toEqual(['22', '34', '22']);
});

test('a missing directory is created for a multi-file push', async () => {
  const node = await testNode([everything]);

  await node.push(specFor('/etc/tls/{tls.crt,tls.key}', oldPair));

  expect(node.files()).toEqual({ 'tls/tls.crt': '1', 'tls/tls.key': '1' });
});

test('no file is replaced unless all are valid', async () => {
  const node = await testNode([{ ...everything, validate: '! grep bad {}' }], { a: 'old' });
  const spec = specFor('/etc/', { a: 'good', 'new/z': 'bad' });

  for (const phase of ['prepare', 'activate'] as const) {
    await expect(node.open(spec)[phase](spec, step)).rejects.toThrow(
      "/etc/new/z: the hook 'validate' failed",
    );
    expect(fs.readdirSync(node.etc)).toEqual(['a']);
  }
  expect(node.files()).toEqual({ a: 'old' });
});

test('a reload with {} runs for each changed file, and not for unchanged ones', async () => {
  const rules = [
    { path: '/etc/*.zone', reload: 'basename {} >> $LOG' },
    { path: '/etc/*', reload: 'echo other >> $LOG' },
  ];
  const node = await testNode(rules, { 'b.zone': '', other: '' });

  await node.push(specFor('/etc/', { 'a.zone': '', 'b.zone': '', 'c.zone': '', other: '' }));

  expect(node.log()).toEqual(['a.zone', 'c.zone']);
});

describe('a directory', () => {
  test('has only its own files and directories removed by a later push', async () => {
    const node = await testNode([everything], { existing: 'old', foreign: 'x' });
    const first = specFor('/etc/', { existing: '1', kept: '1', 'a/b/gone': '1', 'used/gone': '1' });
    const second = specFor('/etc/', { kept: '2' });
    await node.push(first);
    writeTree(node.etc, { 'used/foreign': 'x' });
    const before = node.files();

    await node.push(second);
    expect(node.files()).toEqual({ existing: '1', foreign: 'x', kept: '2', 'used/foreign': 'x' });
    expect(fs.existsSync(join(node.etc, 'a'))).toBe(false);

    await node.undo(second, first);
    expect(node.files()).toEqual(before);
  });

  test('is removed when its first push is undone, and a second undo deletes nothing', async () => {
    const node = await testNode([everything]);
    const spec = specFor('/etc/app/', { 'conf.d/a': '1' });
    const umask = process.umask(0o077);
    await node.push(spec).finally(() => process.umask(umask));
    const modes = ['app', 'app/conf.d', 'app/conf.d/a'].map((name) => modeOf(node.etc, name));
    expect(modes).toEqual([0o755, 0o755, 0o644]);

    await node.undo(spec);
    expect(fs.readdirSync(node.etc)).toEqual([]);
    writeTree(node.etc, { 'app/conf.d/a': 'by hand' });
    await node.undo(spec);

    expect(node.files()).toEqual({ 'app/conf.d/a': 'by hand' });
  });

  test('keeps a file that was changed by hand, unless the push overwrites', async () => {
    const node = await testNode([everything]);
    const first = specFor('/etc/', { a: '1', b: '1' });
    await node.push(first);
    writeTree(node.etc, { b: 'by hand' });
    expect(await node.open(first).difference?.(first)).toBe('b changed by hand');

    await expect(node.push(specFor('/etc/', { a: '2' }))).rejects.toThrow('/etc/b was changed');
    expect(node.files()).toEqual({ a: '1', b: 'by hand' });
    await node.push(specFor('/etc/', { a: '2' }, { overwrites: true }));

    expect(node.files()).toEqual({ a: '2' });
  });

  test('may consist of templates', async () => {
    const node = await testNode([everything]);
    const spec = specFor('/etc/', { a: '{{ self.name }}', 'b/c': 'plain' }, { isTemplate: true });
    const latin1 = specFor('/etc/', { a: Buffer.from('Größe', 'latin1') }, { isTemplate: true });

    await node.push(spec);
    await expect(node.push(latin1)).rejects.toThrow('/etc/a: line 1 is not UTF-8');

    expect(node.files()).toEqual({ a: 'self', 'b/c': 'plain' });
    expect(await node.open(spec).difference?.(spec)).toBeUndefined();
  });
});

test.for<[string, string, string[], object?]>([
  ['does not accept /etc/a/deep/x', '/etc/a/', ['x', 'deep/x']],
  ['does not accept /etc/b/deep/x.txt', '/etc/b/', ['x.conf', 'deep/er/x.conf', 'deep/x.txt']],
  ['does not accept /etc/d/', '/etc/d/', ['x']],
  ['does not accept /etc/b/y', '/etc/b/{x.conf,y}', ['x.conf', 'y']],
  ['files for several services (a, b)', '/etc/', ['a/x']],
  ["'/etc/a/$(x)' is not an absolute path", '/etc/a/', ['$(x)']],
  ['is not an absolute path', '/etc/a/{..,x}', ['x']],
  ['is not an absolute path', '/etc/b/../a/', ['x']],
  ['/etc/a/z is not part of', '/etc/a/{x,y}', ['x', 'z']],
  ['the spec is missing some files', '/etc/a/{x,y}', ['x']],
  ['does not accept the command in -reload', '/etc/c/', ['free', 'other'], { reload: 'true' }],
])('changes nothing, and says: %s (%s)', async ([message, resource, names, content]) => {
  const node = await testNode([
    { path: '/etc/a/*', service: 'a' },
    { path: '/etc/b/**/*.conf', service: 'b' },
    { path: '/etc/c/free', allow_commands: true },
    { path: '/etc/c/*' },
  ]);
  const spec = specFor(resource, Object.fromEntries(names.map((name) => [name, ''])), content);

  await expect(node.push(spec)).rejects.toThrow(message);
  expect(fs.readdirSync(node.etc)).toEqual([]);
});

test('a file belongs to one push until that push is forgotten', async () => {
  const node = await testNode([everything]);
  const single = specFor('/etc/tls.key', { 'tls.key': 'single' });
  const directory = specFor('/etc/', oldPair);
  await node.push(single);
  await node.restart();

  for (const other of [directory, specFor(pair, oldPair)])
    await expect(node.push(other)).rejects.toThrow('/etc/tls.key was pushed on its own');
  await node.open(single, { isForgotten: true }).prune([]);
  await node.push(directory);

  await expect(node.push(single)).rejects.toThrow('belongs to the push of /etc/');
  expect(node.files()).toEqual(oldPair);
});

test('while the state of a push is unreadable, others keep their files but claim no more', async () => {
  const node = await testNode([everything]);
  await node.push(specFor('/etc/tls.key', { 'tls.key': 'single' }));
  await node.push(specFor('/etc/motd', { motd: 'old' }));
  node.truncateState('etc-tls-key');
  await node.restart();

  await expect(node.push(specFor(pair, oldPair))).rejects.toThrow(/cannot read .*etc-tls-key/);
  await node.push(specFor('/etc/motd', { motd: 'new' }));

  expect(node.files()).toEqual({ 'tls.key': 'single', motd: 'new' });
});

test('if two pushes claim a file concurrently, one fails', async () => {
  const node = await testNode([everything]);
  const specs = [specFor('/etc/a', { a: 'single' }), specFor('/etc/', { a: 'directory' })];

  const results = await Promise.allSettled(
    specs.map((spec) => node.open(spec).activate(spec, step)),
  );

  const winners = results.flatMap(({ status }, index) => (status === 'fulfilled' ? index : []));
  expect(winners).toHaveLength(1);
  expect(node.files()).toEqual({ a: winners[0] === 0 ? 'single' : 'directory' });
});

describe('with signed commands', () => {
  /** A node on which Ada may push everything, and Bob everything except `/etc/private`. */
  async function signedNode(texts: Record<string, string> = {}) {
    const dir = testDir();
    const keys = { ada: TestKey.make(dir, 'ada'), bob: TestKey.make(dir, 'bob') };
    writeTree(dir, {
      operators: `ada namespaces="push.*@tserf" ${keys.ada.line}
bob namespaces="push./etc/*@tserf,!push./etc/private@tserf" ${keys.bob.line}\n`,
    });
    const files = { operators: join(dir, 'operators') };
    const policy = () => ({ trustDomain: 'test', signatures: 'require', files });
    const operators = new Operators({ policy } as never);
    const node = await testNode([everything], texts, operators);
    function signed(name: keyof typeof keys, spec: VersionSpec): VersionSpec {
      const text = keys[name].sign({ action: 'push', resource: spec.resource });
      const [command = '', signature] = text.split('\n');
      return { ...spec, envelope: { spec: { command, signature } } };
    }
    async function secret(texts: Record<string, string>): Promise<VersionSpec> {
      const recipients = [(await node.key()).publicKey];
      const encrypted: Record<string, Uint8Array> = {};
      let secretFor = '';
      for (const [name, text] of Object.entries(texts)) {
        const { bytes, hints } = await encryptSecret(`/etc/${name}`, Buffer.from(text), recipients);
        encrypted[name] = bytes;
        secretFor = hints;
      }
      return signed('ada', specFor('/etc/', encrypted, { secretFor }));
    }
    return { ...node, signed, secret };
  }

  test('a directory needs the role for each file that is written, removed or previewed', async () => {
    const node = await signedNode();
    const both = specFor('/etc/', { open: '1', private: '1' });
    const onlyOpen = specFor('/etc/', { open: '2' });
    const role = 'push./etc/private';

    await expect(node.push(node.signed('bob', both))).rejects.toThrow(role);
    await expect(node.dryRun(node.signed('bob', both))).rejects.toThrow(role);
    await node.push(node.signed('bob', onlyOpen));
    await node.push(node.signed('ada', both));
    await expect(node.push(node.signed('bob', onlyOpen))).rejects.toThrow(role);

    expect(node.files()).toEqual({ open: '1', private: '1' });
  });

  test('a node repairs its directory without those roles, but takes no other', async () => {
    const node = await signedNode();
    const installed = specFor('/etc/', { private: '1' });
    await node.push(node.signed('ada', installed));
    const reconcile = (spec: VersionSpec) =>
      node.open(spec).prepare(node.signed('bob', spec), { ...step, isReconciling: true });

    await expect(reconcile(installed)).resolves.toBeUndefined();
    await expect(reconcile(specFor('/etc/', { private: '2' }))).rejects.toThrow(
      'push./etc/private',
    );
    await expect(node.push(node.signed('bob', installed))).rejects.toThrow('push./etc/private');
  });

  test('a directory of secrets is private, even after a rollback, and no dry run shows it', async () => {
    const node = await signedNode({ a: 'hunter0' });
    const first = await node.secret({ a: 'hunter1', 'b/c': 'hunter2' });
    const second = await node.secret({ a: 'hunter1' });
    const previews = [await node.dryRun(first)];
    await node.push(first);
    previews.push(await node.dryRun(second));
    await node.push(second);
    await node.undo(second, first);
    expect([modeOf(node.etc, 'a'), modeOf(node.etc, 'b/c')]).toEqual([0o600, 0o600]);
    fs.chmodSync(join(node.etc, 'a'), 0o644);
    previews.push(await node.dryRun(node.signed('ada', specFor('/etc/', { a: 'plain' }))));

    expect(node.files()).toEqual({ a: 'hunter1', 'b/c': 'hunter2' });
    expect(JSON.stringify(previews)).not.toContain('hunter');
    expect(previews[1]?.changes).toMatchObject([
      { path: '/etc/a', type: 'changed', note: 'secret' },
      { path: '/etc/b/c', type: 'removed' },
    ]);
  });
});

describe('a dry run', () => {
  test('shows the changed lines and the result of `validate`, and changes nothing', async () => {
    const rule = { ...everything, validate: '! grep bad {}', reload: 'echo >> $LOG' };
    const node = await testNode([rule]);
    await node.push(specFor('/etc/', { a: 'one\ntwo\n', gone: '', same: '' }));
    const before = readTree(node.root);

    const good = await node.dryRun(specFor('/etc/', { a: 'one\n2\n', 'new/b': '\0', same: '' }));
    const bad = await node.dryRun(specFor('/etc/', { gone: '', same: 'bad' }));

    expect(good).toMatchObject({
      isValidated: true,
      changes: [
        { path: '/etc/a', type: 'changed', diff: '@@ -1,2 +1,2 @@\n one\n-two\n+2' },
        { path: '/etc/new/b', type: 'added', diff: '', note: 'binary' },
        { path: '/etc/gone', type: 'removed' },
      ],
    });
    expect(`${bad?.problem}`).toContain("/etc/same: the hook 'validate' failed");
    expect(readTree(node.root)).toEqual(before);
    expect(fs.readdirSync(node.etc).sort()).toEqual(['a', 'gone', 'same']);
  });

  test('neither shows nor confirms the content of a file that is not world-readable', async () => {
    const texts = { key: 'hunter', 'private/key': 'hunter', link: '→ private/key', open: 'public' };
    const node = await testNode([everything], texts);
    fs.chmodSync(node.etc, 0o755);
    fs.chmodSync(join(node.etc, 'key'), 0o640);
    fs.chmodSync(join(node.etc, 'private'), 0o750);
    const guess = (text: string) =>
      node.dryRun(specFor('/etc/', { key: text, link: text, open: '', 'private/key': text }));

    const wrong = await guess('wrong');

    expect(JSON.stringify(wrong)).toContain('-public');
    expect(JSON.stringify(wrong)).not.toContain('hunter');
    expect(await guess('hunter')).toEqual(wrong);
  });
});
