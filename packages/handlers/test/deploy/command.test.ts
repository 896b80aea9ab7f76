import { execFileSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { chmodSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { rootCertificates } from 'node:tls';
import { gzipSync } from 'node:zlib';
import { sha256Of } from '@tserf/rollout';
import { describe, expect, onTestFinished, test } from 'vitest';
import { agentWith } from '../rollout-commands/fake-coordinator.js';
import { run } from '../rollout-commands/run.js';
import { fileSetOf, testDir, writeTree } from '../shared/files.js';
import { craftTar } from './archives.js';

const archive = gzipSync(craftTar({ path: 'shop-9f3c/index.html', text: 'hello' }));
const { manifest } = fileSetOf({ 'index.html': 'hello' });
const wrongChecksum = `-checksum=${'a'.repeat(64)}`;

/** Runs `tserf deploy shop`. `staged` is what the agent received. */
async function deploy(...args: string[]) {
  const agent = agentWith();
  const { code, stdout, stderr } = await run(['deploy', 'shop', ...args], agent);
  return { code, output: stdout + stderr, staged: agent.inputOf('stage') };
}

const refusal = (message: string) => ({
  code: 1,
  output: expect.stringContaining(message),
  staged: undefined,
});

function archiveFile(): string {
  const path = join(testDir(), 'shop.tar.gz');
  writeFileSync(path, archive);
  return path;
}

test('strips a single top-level directory and says so, unless told to keep it', async () => {
  const stripped = await deploy('1', archiveFile(), `-checksum=sha256:${sha256Of(archive)}`);
  const kept = await deploy('1', archiveFile(), '-keep-top-dir');

  expect(stripped.staged).toMatchObject({ version: '1', content: { manifest } });
  expect(stripped.output).toContain('Stripped the top-level directory shop-9f3c/');
  expect(kept.staged?.['content']).toEqual({
    manifest: fileSetOf({ 'shop-9f3c/index.html': 'hello' }).manifest,
  });
  expect(kept.output).not.toContain('Stripped');
});

test('the schema for editors has the options of a definition, and no others', async () => {
  const { properties } = JSON.parse((await run(['deploy', 'schema'], agentWith())).stdout);

  expect(properties).toMatchObject({
    run: { type: ['string', 'object'] },
    health: { type: ['string', 'object'] },
    stop_timeout: { description: expect.stringMatching(/SIGTERM.*Default: `30s`/) },
  });
  expect('/up').toMatch(new RegExp(properties.health.properties.http.pattern));
  expect(properties).not.toHaveProperty('port');
});

describe.for(['a directory', 'an archive'])('from %s', (kind) => {
  const key = generateKeyPairSync('ed25519').privateKey.export({ type: 'pkcs8', format: 'pem' });

  function deployTree(texts: Record<string, string>, mode = 0o644) {
    const dir = testDir();
    writeTree(join(dir, 'shop'), { 'index.html': 'hello', ...texts });
    for (const path of Object.keys(texts)) chmodSync(join(dir, 'shop', path), mode);
    if (kind === 'a directory') return deploy('1', join(dir, 'shop'));
    execFileSync('tar', ['-cf', 'shop.tar', 'shop'], { cwd: dir });
    return deploy('1', join(dir, 'shop.tar'));
  }

  test.for([
    ['.env', 'is an env file', 'A=hunter2'],
    ['api/.env.production.local', 'is an env file', 'export A=hunter2'],
    ['.env.production', 'contains credentials', 'DB=postgres://shop:hunter2@db/shop'],
    ['prod.env', 'contains credentials', 'A=1\r\nAPI_TOKEN="hunter2"'],
    ['.npmrc', 'contains credentials', '//registry.npmjs.org/:_authToken=hunter2'],
    ['.kamal/secrets', 'contains credentials', 'SECRET_KEY=hunter2'],
    ['keyring', 'contains a gossip key', `["${'hunter2'.padEnd(43, 'A')}="]`],
    ['agent.yaml', 'contains a gossip key', `encrypt_key: ${'hunter2'.padEnd(43, 'A')}=`],
    ['config/master.key', 'contains credentials', 'hunter2'],
    ['ci', 'contains a private key', `${key}`],
    ['account.json', 'contains a private key', JSON.stringify({ key })],
    ['a.png', 'is a Git LFS pointer', 'version https://git-lfs.github.com/spec/v1\noid sha256:0'],
    ['.tserfignore.txt', 'has no effect', '*.log'],
    ['boot', 'is a shell script with a byte order mark', '\ufeff#!/bin/bash\nls\n'],
    ['start', 'is a shell script with Windows line endings', '#!/usr/bin/env bash\r\nls\r\n'],
  ])('refuses %s, which %s', async ([path = '', problem, text = '']) => {
    const result = await deployTree({ [path]: text });

    expect(result).toEqual(refusal(`${path} ${problem}`));
    expect(result.output).not.toContain('hunter2');
  });

  test('says in the spec which options the definition sets', async () => {
    const { staged } = await deployTree({ 'tserf.yaml': 'run: ./shop\nmigrate: ./migrate' });

    expect(staged).toMatchObject({ content: { defines: ['run', 'migrate'] } });
  });

  test('refuses an invalid or misnamed definition', async () => {
    expect(await deployTree({ 'tserf.yaml': 'run: ./shop\nkeep: 9' })).toEqual(
      refusal('tserf.yaml:2:1'),
    );
    expect(await deployTree({ 'tserf.yml': 'run: ./shop' })).toEqual(
      refusal('must be named tserf.yaml'),
    );
  });

  test("refuses an input of 'install' that is not in the release", async () => {
    const files = {
      'tserf.yaml': 'run: ./shop\ninstall: { run: make, inputs: [patches/, Gemfile] }',
      'patches/one': '',
      Gemfile: '',
    };

    expect((await deployTree(files)).staged).toBeDefined();
    expect(await deployTree({ ...files, '.tserfignore': 'Gemfile' })).toEqual(
      refusal("'install' has the input Gemfile, which is not in the release"),
    );
  });

  test("refuses an input of 'install' that links to a file which it would not see", async () => {
    const withInputs = (inputs: string) =>
      deployTree({
        'tserf.yaml': `run: ./shop\ninstall: { run: make, inputs: [${inputs}] }`,
        'web/.npmrc': '→ ../conf/npmrc',
        'conf/npmrc': '',
      });

    expect((await withInputs('web, conf')).staged).toBeDefined();
    expect(await withInputs('web')).toEqual(refusal('web/.npmrc, which is a link to conf/npmrc'));
  });

  test.each([
    ['npm ci', "must have 'run' and 'inputs'"],
    ['{ run: make }', 'inputs'],
    ['{ run: make, inputs: [../x] }', 'must be a path in the release'],
  ])('refuses "install: %s"', async (install, problem) => {
    expect(await deployTree({ 'tserf.yaml': `run: x\ninstall: ${install}` })).toEqual(
      refusal(problem),
    );
  });

  test('accepts what only resembles a secret', async () => {
    const { code, output } = await deployTree({
      '.env': '# Nothing yet\nTOKEN=\nKEY=""\n',
      '.env.example': 'PASSWORD=changeme',
      '.env.production': 'PORT=80\nNEXT_PUBLIC_MAPS_KEY=abc',
      '.npmrc': '//registry.npmjs.org/:_authToken=$NPM_TOKEN',
      'ca.pem': rootCertificates.slice(0, 3).join('\n'),
      'pem.js': "text.startsWith('-----BEGIN PRIVATE KEY-----')",
      'node_modules/a/server.key': `${key}`,
      'venv/lib/python3.11/site-packages/a/key.pem': `${key}`,
      'test/key.pem': `${key}`,
    });

    expect(code).toBe(0);
    expect(output).not.toContain('Warning');
  });

  test('leaves out .git and what .tserfignore lists', async () => {
    const texts = { '.git/config': '', '.env': 'A=1', 'tmp/a/b': '', 'tmp/.tserfignore': '!b' };

    const { staged } = await deployTree({ ...texts, '.tserfignore': '.env\r\ntmp/\r\n' });

    expect(staged?.['content']).toEqual({ manifest });
  });

  test('sends a secret that .tserfignore includes by name, and says who can read it', async () => {
    const withRules = (rules: string, mode?: number) =>
      deployTree({ 'api/.env': 'A=1', '.tserfignore': rules }, mode);
    const warning = 'every user of the nodes can read api/.env';

    expect(await withRules('*\n!api\n!api/**')).toEqual(refusal('!/api/.env'));
    expect(await withRules('!/api/.env\r\n')).toMatchObject({
      code: 0,
      output: expect.stringContaining(warning),
    });
    expect(await withRules('!.env', 0o600)).toMatchObject({
      code: 0,
      output: expect.not.stringContaining(warning),
    });
  });

  test.for<[string, Record<string, string>, number]>([
    ['manage.py has Windows line endings', { 'manage.py': '#!/usr/bin/python3\r\n' }, 0o755],
    ['only their owner can read the files', { 'index.html': 'hello' }, 0o600],
    ['is a file name, not a path', { 'css\\a.css': 'a' }, 0o644],
    ['is not extracted', { 'a.tar.gz': 'a', '.tserfignore': 'index.html' }, 0o644],
  ])('warns: %s', async ([warning, texts, mode]) => {
    expect(await deployTree(texts, mode)).toMatchObject({
      code: 0,
      output: expect.stringContaining(warning),
    });
  });
});

test("says which of an archive's files and modes are not deployed", async () => {
  const path = join(testDir(), 'shop.tar');
  const rules = { path: '.tserfignore', text: 'log' };
  writeFileSync(path, craftTar(rules, { path: 'log/a' }, { path: 'su', mode: 0o4755 }));

  const { output } = await deploy('1', path);

  expect(output).toContain("Left out what the archive's .tserfignore lists: log\n");
  expect(output).toContain('Dropped the setuid and setgid bits of su\n');
});

test('forget warns that secrets, unlike a release, are deleted', async () => {
  const answers = { managed: [{ version: '1', earliestMs: 0 }], declare: [null] };
  const forget = (resource: string) =>
    run(['deploy', 'forget', resource], agentWith({ ...answers, status: [{ resources: [] }] }));

  expect((await forget('shop/secrets')).stderr).toContain('will delete the secrets of shop');
  expect((await forget('shop')).stderr).not.toContain('Warning');
});

test('shows no part of a password whose slash was not escaped', async () => {
  const result = await deploy('1', 'http://ci:p@hunter/two#x@127.0.0.1:1/a.tgz');

  expect(result).toEqual(refusal('percent-encode'));
  expect(result.output).not.toMatch(/hunter|two/);
});

test('without a source, the spec refers to a kept release or an image digest', async () => {
  expect((await deploy('1.7')).staged).toEqual({
    resource: 'shop',
    version: '1.7',
    content: {},
    params: { to: {} },
  });
  expect((await deploy('1.7', wrongChecksum)).staged?.['content']).toEqual({
    digest: `sha256:${'a'.repeat(64)}`,
  });
});

test.for<[string, () => string[]]>([
  ['missing argument: version or source', () => []],
  ['-keep-top-dir needs an archive', () => ['1', '-keep-top-dir']],
  ['are for archives', () => ['1', testDir(), wrongChecksum]],
  ['there are no files', () => ['1', testDir()]],
  ['cannot read ./none', () => ['1', './none']],
  ['/none/a.tgz does not exist', () => ['/none/a.tgz']],
  ['/dev/null is not a directory or an archive', () => ['1', '/dev/null']],
  [`has the checksum sha256:${sha256Of(archive)}, not`, () => ['1', archiveFile(), wrongChecksum]],
  ['is not in a Git checkout with a commit: specify the version', () => [archiveFile()]],
  ['the version must come before the source', () => ['./shop', '2.0']],
  ['the subcommand must come first: tserf deploy rollback shop', () => ['rollback']],
  ['specify the version before the URL', () => ['https://127.0.0.1:1/a.tgz']],
])('says: %s', async ([message, args]) => {
  expect(await deploy(...args())).toEqual(refusal(message));
});

test('in a Git checkout, the version is the commit, plus a hash if the files differ from it', async () => {
  const dir = testDir();
  const env = { PATH: process.env['PATH'] };
  const git = (line: string) => `${execFileSync('git', line.split(' '), { cwd: dir, env })}`;
  const version = async () => (await deploy(dir)).staged?.['version'];
  writeTree(dir, { 'index.html': 'hello' });
  git('init -q');
  git('add .');
  git('-c user.name=a -c user.email=a@b commit -qm a');
  git('config status.showUntrackedFiles no');
  const commit = git('rev-parse HEAD').slice(0, 12);

  expect((await deploy(dir)).staged).toMatchObject({ version: commit, content: { manifest } });
  writeTree(dir, { new: 'one' });
  const dirty = await version();
  expect(dirty).toMatch(new RegExp(`^${commit}-dirty-[0-9a-f]{8}$`));
  writeTree(dir, { new: 'two' });
  expect(await version()).not.toBe(dirty);

  const withHash = new RegExp(`^${commit}-[0-9a-f]{8}$`);
  writeTree(dir, { '.git/info/exclude': 'new' });
  expect(await version()).toMatch(withHash);
  git('clean -qfx');
  expect(await version()).toBe(commit);
  git('update-index --assume-unchanged index.html');
  writeTree(dir, { 'index.html': 'edited' });
  expect(await version()).toMatch(withHash);
});

describe('from a URL', () => {
  async function serve(listener: RequestListener): Promise<string> {
    const server = createServer(listener);
    onTestFinished(() => void server.close().closeAllConnections());
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const { port } = server.address() as AddressInfo;
    return `http://ci:secret@127.0.0.1:${port}/app.tgz?signature=secret`;
  }

  test('authenticates, follows a redirect, and never sends the URL to the agent', async () => {
    const url = await serve(({ headers, url: path }, response) => {
      if (path === '/moved') response.end(archive);
      else if (headers.authorization !== `Basic ${btoa('ci:secret')}`)
        response.writeHead(401).end();
      else response.writeHead(302, { location: '/moved' }).end();
    });

    const result = await deploy('1', url);

    expect(result).toMatchObject({ code: 0, staged: { content: { manifest } } });
    expect(JSON.stringify(result)).not.toContain('secret');
  });

  test.for<[string, RequestListener, string[]]>([
    ['the server responded with 404', (_, response) => response.writeHead(404).end(), []],
    ['it is JSON', (_, response) => response.end('{"id":1}'), []],
    ['it is a web page', (_, response) => response.end('<html>'), []],
    [
      'specify the -checksum',
      (_, response) => response.writeHead(302, { location: 'http://0.0.0.0:1/' }).end(),
      [],
    ],
    ['has the checksum', (_, response) => response.end(archive), [wrongChecksum]],
    [
      'cannot download',
      ({ socket }, response) => {
        response.writeHead(200, { 'content-length': archive.length + 1 });
        response.write(archive, () => socket.end());
      },
      [],
    ],
  ])('reports a failure without the password or the query: %s', async ([message, reply, flags]) => {
    const result = await deploy('1', await serve(reply), ...flags);

    expect(result).toEqual(refusal(message));
    expect(result.output).toContain('/app.tgz');
    expect(result.output).not.toContain('secret');
  });

  test.for([
    ['http://ci:secret@192.0.2.1/a.tgz', 'specify the -checksum'],
    ['http://ci:secret/x@192.0.2.1/a.tgz', 'specify the -checksum'],
    ['http://ci:secret/x@127.0.0.1:1/a.tgz', 'connection refused'],
    ['http://ci:1/secret@127.0.0.1/a.tgz', 'percent-encode'],
    ['ftp://ci:secret@127.0.0.1/a.tgz', 'cannot download'],
  ])('refuses %s', async ([url = '', message = '']) => {
    const result = await deploy('1', url);

    expect(result).toEqual(refusal(message));
    expect(result.output).not.toContain('secret');
  });
});
