import { generateKeyPairSync, sign } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { recordIo } from '@tserf/command/testing';
import { publishedRelease, tserfVersion } from '@tserf/core/internal';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { hashOf } from '../../src/setup/released-package.js';
import { findPackage } from '../../src/setup/server-package.js';

vi.mock(import('@tserf/core/internal'), async (original) => ({
  ...(await original()),
  publishedRelease: vi.fn(),
}));

const genuine = Buffer.from('genuine');

let files: Map<string, Buffer>;
let requested: string[];
let url: string;
let authorization: string | undefined;

beforeEach(async () => {
  requested = [];
  const server = createServer((request, response) => {
    const name = request.url?.slice(1) ?? '';
    requested.push(name);
    authorization = request.headers.authorization;
    response.writeHead(files.has(name) ? 200 : 404).end(files.get(name));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  publishAndTrust(tserfVersion());
  return () => void server.close();
});

/** Serves a release that is signed with a new key, and returns the public key. */
function publish(version: string): string {
  const { publicKey, privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const checksums = Buffer.from(`# tserf ${version}\n${hashOf(genuine)}  tserf-x64.deb\n`);
  files = new Map([
    ['tserf-x64.deb', genuine],
    ['SHA256SUMS', checksums],
    ['SHA256SUMS.sig', sign('sha256', checksums, privateKey)],
  ]);
  return publicKey.export({ type: 'spki', format: 'pem' }).toString();
}

function publishAndTrust(version: string): void {
  vi.mocked(publishedRelease).mockReturnValue({ version, url, key: publish(version) });
}

const find = (env = {}) => findPackage('x64.deb', undefined, { io: { ...recordIo().io, env } });

test('outside a clone, the released package is downloaded once, when a server needs it', async () => {
  const found = await find();

  expect(found).toMatchObject({ source: `${url}/tserf-x64.deb`, hash: hashOf(genuine) });
  expect(requested).not.toContain('tserf-x64.deb');
  expect([await found?.read(), await found?.read()]).toEqual([genuine, genuine]);
  expect(requested).toEqual(['SHA256SUMS', 'SHA256SUMS.sig', 'tserf-x64.deb']);
});

test.each([
  ['does not match the signed SHA256SUMS', () => files.set('tserf-x64.deb', Buffer.from('forged'))],
  ['is not signed by the release key', () => publish(tserfVersion())],
  ['SHA256SUMS is not signed', () => files.set('SHA256SUMS.sig', Buffer.from('no signature'))],
  ['SHA256SUMS.sig: HTTP status 404', () => files.delete('SHA256SUMS.sig')],
  ['is not the release of your tserf', () => publishAndTrust('0.0.1')],
])('a tampered release is refused with "%s"', async (message, tamper) => {
  tamper();

  await expect(find().then((found) => found?.read())).rejects.toThrow(message);
});

test("a mirror's password is sent, but never shown", async () => {
  const env = { TSERF_URL: url.replace('//', '//ada:swordfish@') };
  const found = await find(env);
  files.delete('tserf-x64.deb');

  expect(found?.source).toBe(`${url}/tserf-x64.deb`);
  await expect(found?.read()).rejects.toThrow(`cannot download ${url}/tserf-x64.deb: HTTP status`);
  expect(authorization).toBe(`Basic ${btoa('ada:swordfish')}`);
});

test('a build without a release key downloads nothing', async () => {
  vi.mocked(publishedRelease).mockReturnValue(undefined);

  expect([await find(), await find({ TSERF_URL: url })]).toEqual([undefined, undefined]);
  expect(requested).toEqual([]);
});

test('TSERF_URL and TSERF_RELEASE_KEY select your own packages, as they do for install.sh', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-mirror-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  writeFileSync(join(dir, 'key.pem'), publish(tserfVersion()));
  for (const [name, content] of files) writeFileSync(join(dir, name), content);

  const env = { TSERF_URL: pathToFileURL(dir).href, TSERF_RELEASE_KEY: join(dir, 'key.pem') };

  expect(await (await find(env))?.read()).toEqual(genuine);
  expect(requested).toEqual([]);
});
