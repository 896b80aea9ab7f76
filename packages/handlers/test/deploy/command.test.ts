import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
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

test('omits .git even from an archive, and warns when a release contains .env', async () => {
  const path = join(testDir(), 'shop.tar');
  writeFileSync(path, craftTar({ path: '.git/config' }, { path: '.env', text: 'A=1' }));

  const { staged, output } = await deploy('1', path);

  expect(staged?.['content']).toEqual({ manifest: fileSetOf({ '.env': 'A=1' }).manifest });
  expect(output).toContain('The release contains .env');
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

test('in a Git checkout, the version is the commit, plus a hash if there are uncommitted changes', async () => {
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
