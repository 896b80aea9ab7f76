import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { gzipSync } from 'node:zlib';
import { type RolloutFiles, sha256Of } from '@tserf/rollout';
import { expect, onTestFinished, test } from 'vitest';
import { checkArchiveStart, download } from '../../src/deploy/download.js';

const { signal } = new AbortController();
const archive = gzipSync('x'.repeat(1_000));

const files: Pick<RolloutFiles, 'add'> = {
  async add(content) {
    const parts = [];
    for await (const part of content) parts.push(part);
    const bytes = Buffer.concat(parts);
    return { sha256: sha256Of(bytes), sizeBytes: bytes.length, listSha256: '' };
  },
};

async function downloadFrom(listener: RequestListener) {
  const server = createServer(listener);
  onTestFinished(() => void server.close());
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  return download(`http://127.0.0.1:${port}/app.tar.gz?signature=secret`, files, signal);
}

test('downloads an archive', async () => {
  const file = await downloadFrom((_request, response) => response.end(archive));

  expect(file.sha256).toBe(sha256Of(archive));
});

test('rejects a download that breaks off', async () => {
  const file = downloadFrom((request, response) => {
    response.writeHead(200, { 'content-length': '100000' });
    response.write(archive.subarray(0, archive.length / 2), () => request.socket.end());
  });

  await expect(file).rejects.toThrow();
});

test('reports an error status without the query string', async () => {
  const file = downloadFrom((_request, response) => response.writeHead(404).end());

  await expect(file).rejects.toThrow('/app.tar.gz answered with status 404');
});

test('accepts only the start of a gzip file, and recognizes a web page', () => {
  expect(() => checkArchiveStart(archive)).not.toThrow();
  expect(() => checkArchiveStart(Buffer.from('hello'))).toThrow(/not a .tar.gz file$/);
  expect(() => checkArchiveStart(Buffer.from('<!DOCTYPE html>'))).toThrow('but a web page');
});
