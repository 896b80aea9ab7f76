import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { createServer as createPlainServer } from 'node:http';
import { createServer } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TLSSocket } from 'node:tls';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { httpRequest } from '../../src/http-client/client.js';
import { bodyOf, certificateIssuer, listen, withCleanEnvironment } from './servers.js';

/** A directory that stands in for `/etc/ssl` and `/etc/pki`. */
const system = vi.hoisted(() => ({
  dir: '',
  moved: (path: string): string => path.replace(/^\/etc\/(ssl|pki)(\/certs)?/, system.dir),
}));

vi.mock('node:fs/promises', async (original) => {
  const fs = await original<typeof import('node:fs/promises')>();
  return {
    ...fs,
    stat: (path: string) => fs.stat(system.moved(path)),
    readdir: (path: string) => fs.readdir(system.moved(path)),
  };
});

vi.mock('node:fs', async (original) => {
  const fs = await original<typeof import('node:fs')>();
  return { ...fs, createReadStream: (path: string) => fs.createReadStream(system.moved(path)) };
});

withCleanEnvironment();

const issue = certificateIssuer();
const root = issue({ commonName: 'root', isCa: true });
const otherRoot = issue({ commonName: 'other', isCa: true });
const intermediate = issue({ commonName: 'intermediate', isCa: true, issuer: root });
const leaf = issue({
  commonName: 'leaf',
  names: 'DNS:localhost,IP:127.0.0.1',
  issuer: intermediate,
});
const trusted = { caFile: root.file };

function temporaryDir(): string {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-trust-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  return dir;
}

const install = (file: string) => copyFileSync(file, join(system.dir, 'ca-certificates.crt'));

beforeEach(() => {
  system.dir = temporaryDir();
  install(otherRoot.file);
});

/** Starts a server that responds with the client's SNI name. */
async function serve(certificate = leaf, host = 'localhost'): Promise<string> {
  const server = createServer(certificate, ({ socket }, response) =>
    response.end(`${(socket as TLSSocket).servername}`),
  );
  return `https://${host}:${await listen(server)}/`;
}

test('follows changes to the system trust store', async () => {
  const url = await serve();
  await expect(bodyOf(url)).rejects.toMatchObject({ code: 'TLS' });

  install(root.file);
  expect(await bodyOf(url)).toBe('localhost');

  install(otherRoot.file);
  await expect(bodyOf(url)).rejects.toThrow('self-signed certificate in certificate chain');
});

test.each(['CURL_CA_BUNDLE', 'SSL_CERT_FILE', 'NODE_EXTRA_CA_CERTS'])(
  'trusts the file in %s',
  async (variable) => {
    vi.stubEnv(variable, root.file);

    expect(await bodyOf(await serve())).toBe('localhost');
  },
);

test('trusts the hashed files in SSL_CERT_DIR, and no others', async () => {
  const url = await serve();
  const dir = temporaryDir();
  vi.stubEnv('SSL_CERT_DIR', dir);

  copyFileSync(root.file, join(dir, 'disabled.pem'));
  await expect(bodyOf(url)).rejects.toMatchObject({ code: 'TLS' });
  copyFileSync(root.file, join(dir, '0123abcd.0'));
  expect(await bodyOf(url)).toBe('localhost');
});

test('an intermediate certificate can be the trust anchor', async () => {
  install(intermediate.file);

  expect(await bodyOf(await serve())).toBe('localhost');
});

test('a CA file replaces the trust store, and must be usable', async () => {
  const url = await serve();
  install(root.file);

  await expect(bodyOf(url, { caFile: otherRoot.file })).rejects.toMatchObject({ code: 'TLS' });
  await expect(bodyOf(url, { caFile: '/none' })).rejects.toThrow('cannot read the CA file /none');
  await expect(bodyOf(url, { caFile: `${root.file}.key` })).rejects.toThrow(
    'contains no PEM certificate',
  );
});

test('sends no IP address or trailing dot in SNI', async () => {
  expect(await bodyOf(await serve(leaf, '127.0.0.1'), trusted)).toBe('false');
  expect(await bodyOf(await serve(leaf, 'localhost.'), trusted)).toBe('localhost');
});

test('the certificate must match the host, or the Host header', async () => {
  const url = await serve(leaf, 'other.localhost');

  await expect(bodyOf(url, trusted)).rejects.toThrow('not valid for other.localhost');
  await expect(bodyOf(url, { ...trusted, headers: { Host: '127.0.0.2' } })).rejects.toThrow(
    'not valid for 127.0.0.2',
  );
  expect(await bodyOf(url, { ...trusted, headers: { Host: 'localhost' } })).toBe('localhost');
});

test('reports a port that does not support TLS', async () => {
  const url = `https://127.0.0.1:${await listen(createPlainServer())}`;

  await expect(httpRequest(url)).rejects.toThrow('the server does not support TLS on this port');
});
