import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createServer, type RequestListener, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { testMember } from '@tserf/agent/testing';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { FileTransfer } from '../../../rollout/src/content/file-transfer.js';
import { Artifacts } from '../../src/deploy/artifacts.js';

const self = testMember({ name: 'ops-1' });
const { signal } = new AbortController();
const upload = '2d2b6b1c-6f36-4a3c-9d5c-0f1f3f3a7d11';

const limits = { max_mib: 10, max_files: 100, timeout: 60_000 };

let folder: string;
let archive: Buffer;
let artifacts: Artifacts;
/** The SHA-256 of the archives that apps and specs need. */
let needed: string[];
let server: Server | undefined;
beforeEach(async () => {
  folder = mkdtempSync(join(tmpdir(), 'tserf-artifacts-'));
  mkdirSync(join(folder, 'app'));
  writeFileSync(join(folder, 'app', 'server.js'), 'x'.repeat(1_000));
  execFileSync('tar', ['-czf', join(folder, 'app.tar.gz'), '-C', join(folder, 'app'), '.']);
  archive = readFileSync(join(folder, 'app.tar.gz'));
  const query = () => Promise.reject(new Error('alone'));
  const network = { self, count: () => {}, members: () => [self], query };
  const files = await FileTransfer.open(network, {
    dir: join(folder, 'archives'),
    queryName: 'deploy-file',
    limitBytes: 1_000_000,
    mayRead: () => true,
  });
  needed = [];
  artifacts = new Artifacts({ files, limits: () => limits, needed: async () => needed });
});
afterEach(() => {
  server?.close();
  rmSync(folder, { recursive: true });
});

/** Starts a server with this answer, and returns the address of the artifact. */
async function serve(listener: RequestListener): Promise<{ readonly url: string }> {
  const started = createServer(listener);
  server = started;
  await new Promise<void>((resolve) => started.listen(0, '127.0.0.1', resolve));
  return { url: `http://127.0.0.1:${(started.address() as AddressInfo).port}/app.tar.gz` };
}

const take = (artifact: { url: string } | { upload: string }, sha256?: string) =>
  artifacts.take(artifact, { sha256, signal });

test('takes an archive from an address, or in parts from the command line', async () => {
  const sha256 = createHash('sha256').update(archive).digest('hex');
  const source = await serve((_request, response) => response.end(archive));

  expect(await take(source, sha256)).toMatchObject({ sha256, sizeBytes: archive.length });

  await artifacts.upload(upload, 0, archive.subarray(0, 100));
  await artifacts.upload(upload, 100, archive.subarray(100));
  const file = await take({ upload }, sha256);
  expect(readFileSync(await artifacts.fetch(file, { from: [], signal }))).toEqual(archive);
});

test('an archive stays until its spec is known, and then as long as it is needed', async () => {
  const source = await serve((_request, response) => response.end(archive));
  const { sha256 } = await take(source);
  const isHere = () => existsSync(join(folder, 'archives', sha256));

  await artifacts.prune();
  await artifacts.prune();
  expect(isHere()).toBe(true);

  needed = [sha256];
  await artifacts.prune();
  needed = [];
  await artifacts.prune();
  expect(isHere()).toBe(false);
});

test('an upload that was abandoned or begun again is deleted when another one begins', async () => {
  vi.useFakeTimers({ toFake: ['performance'] });
  await artifacts.upload(upload, 0, archive);
  await artifacts.upload('next', 0, archive);
  await artifacts.upload('next', 0, archive);
  expect(readdirSync(join(folder, 'archives'))).toHaveLength(2);

  vi.advanceTimersByTime(3_600_000);
  await artifacts.upload('last', 0, archive);
  vi.useRealTimers();

  expect(readdirSync(join(folder, 'archives'))).toHaveLength(1);
});

test('refuses an upload with a missing part', async () => {
  await artifacts.upload(upload, 0, archive.subarray(0, 10));

  await expect(artifacts.upload(upload, 20, archive.subarray(20))).rejects.toThrow(
    'a part of the upload is missing',
  );
  await expect(take({ upload: 'other' })).rejects.toThrow('the agent has restarted');
});

test('refuses another checksum', async () => {
  const source = await serve((_request, response) => response.end(archive));

  await expect(take(source, 'a'.repeat(64))).rejects.toThrow(/has the checksum sha256:\w{64}, not/);
});

test('refuses a download that breaks off', async () => {
  const source = await serve((request, response) => {
    response.writeHead(200, { 'content-length': '100000' });
    response.write(archive.subarray(0, archive.length / 2), () => request.socket.end());
  });

  await expect(take(source)).rejects.toThrow();
});

test('refuses an error page, with and without an error status', async () => {
  const page = '<!DOCTYPE html><title>Sign in</title>';
  const source = await serve(({ url }, response) => {
    response.writeHead(url?.endsWith('missing') ? 404 : 200).end(page);
  });

  await expect(take(source)).rejects.toThrow('not a .tar.gz file, but a web page');
  await expect(take({ url: `${source.url}/missing` })).rejects.toThrow('answered with status 404');
});

test('refuses an upload that is no archive with its first part', async () => {
  await expect(artifacts.upload(upload, 0, Buffer.from('hello'))).rejects.toThrow(
    'the artifact is not a .tar.gz file',
  );
});
