// @module-tag ci
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { verifyNodeArchive } from '../../tools/release/bundled-node.mjs';
import { root } from '../harness/pages.ts';
import { run } from '../harness/processes.ts';
import { signRelease } from '../harness/release-key.ts';

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-release-'));
});
afterEach(() => rmSync(dir, { recursive: true }));

describe.runIf(process.platform === 'linux')('the installer', () => {
  const file = 'tserf-x64.deb';
  let releaseKey: string;

  beforeEach(() => {
    mkdirSync(join(dir, 'downloads'));
    publish('genuine');
    releaseKey = signRelease(dir);
  });

  function publish(content: string): void {
    writeFileSync(join(dir, file), content);
    execFileSync('sh', ['-c', `sha256sum ${file} > SHA256SUMS`], { cwd: dir });
  }

  /** Runs a copy of the installer that contains `releaseKey`. */
  async function download(url = `file://${dir}`) {
    const script = readFileSync(join(root, 'packaging/install.sh'), 'utf8');
    const withKey = script.replace(/^release_key='[^']*'/m, `release_key='${releaseKey}'`);
    writeFileSync(join(dir, 'install.sh'), withKey);
    const command = `cd "$0/downloads" && sh ../install.sh --download ${file}`;
    const { code, stderr } = await run('sh', ['-c', command, dir], { TSERF_URL: url });
    return { code, stderr, files: readdirSync(join(dir, 'downloads')) };
  }

  async function serve(listener: RequestListener): Promise<string> {
    const server = createServer(listener).listen(0, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  }

  const serveRelease = () =>
    serve(({ url = '' }, response) => response.end(readFileSync(join(dir, url))));

  const refusal = (reason: string) => ({
    code: 1,
    stderr: expect.stringContaining(reason),
    files: [],
  });

  test('accepts a signed package, over plain HTTP on loopback', async () => {
    expect(await download(await serveRelease())).toEqual({ code: 0, stderr: '', files: [file] });
  });

  test('refuses a changed package', async () => {
    writeFileSync(join(dir, file), 'forged');

    expect(await download()).toEqual(refusal('does not match the signed SHA256SUMS'));
  });

  test('refuses a modified package with matching checksums if they are signed by any other key', async () => {
    publish('forged');
    expect(await download()).toEqual(refusal('not signed by the release key'));

    signRelease(dir);
    expect(await download()).toEqual(refusal('not signed by the release key'));
  });

  test('refuses a release without a signature', async () => {
    rmSync(join(dir, 'SHA256SUMS.sig'));

    expect(await download()).toEqual(refusal('cannot download SHA256SUMS.sig'));
  });

  test('refuses everything while it has no release key', async () => {
    releaseKey = '';

    expect(await download()).toEqual(refusal('has no release key'));
  });

  test.each([
    'http://mirror.invalid',
    'mirror.invalid',
    'ftp://mirror.invalid',
    'http://127.0.0.1.mirror.invalid',
    'http://localhost:80@mirror.invalid',
  ])('refuses the URL %s', async (url) => {
    expect(await download(url)).toEqual(refusal('plain HTTP is accepted only on loopback'));
  });

  test('does not follow a redirect to plain HTTP', async () => {
    const target = await serveRelease();
    const url = await serve((request, response) => {
      response.writeHead(302, { location: `${target}${request.url}` }).end();
    });

    expect(await download(url)).toEqual(refusal('cannot download SHA256SUMS'));
  });
});

test('a Node.js that differs from the pinned one is not packaged', () => {
  const archive = join(dir, 'node.tgz');
  writeFileSync(archive, 'forged');

  expect(() => verifyNodeArchive(archive, 'x64')).toThrow('is not the Node.js that');
});

describe('the release workflow', () => {
  const workflow = readFileSync(join(root, '.github/workflows/release.yml'), 'utf8');
  const [head = '', body = ''] = workflow.split('\njobs:\n');
  const jobs = body.split(/^(?= {2}[\w-]+:$)/m);

  test('runs dependencies only in jobs that can publish nothing', () => {
    const building = jobs.filter((job) => /npm (ci|install|run)|npx|go install|\.yml/.test(job));

    expect(head).toContain('\npermissions: {}\n');
    expect(building).toHaveLength(3);
    for (const job of building) expect(job).not.toMatch(/: write|secrets|environment:/);
  });

  test('starts no job before the tests and the scheduled tests have passed', () => {
    expect(jobs.filter((job) => !job.includes('needs:'))).toEqual([
      expect.stringContaining('ci.yml'),
      expect.stringContaining('scheduled.yml\n    with: { runs: nightly weekly }'),
    ]);
    expect(body).toContain('  build:\n    needs: [test, scheduled]\n');
  });

  test('pins every action by commit', () => {
    expect(workflow).not.toMatch(/uses: [\w-]+\/[\w-]+@(?![0-9a-f]{40} )/);
  });
});
