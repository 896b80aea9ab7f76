import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeEach, onTestFinished, vi } from 'vitest';
import { httpRequest } from '../../src/http-client/client.js';
import type { HttpRequestOptions } from '../../src/http-client/types.js';

/** Clears this machine's proxy and certificate variables before each test in the file. */
export function withCleanEnvironment(): void {
  beforeEach(() => {
    for (const name of Object.keys(process.env))
      if (/_proxy$|^SSL_CERT_|^CURL_CA_BUNDLE$|^NODE_EXTRA_CA_CERTS$/i.test(name))
        vi.stubEnv(name, undefined);
  });
  afterEach(() => void vi.unstubAllEnvs());
}

/** Listens until the end of the test, and returns the port. */
export async function listen(server: Server, host = '127.0.0.1', port = 0): Promise<number> {
  const sockets = new Set<Socket>();
  server.on('connection', (socket) => sockets.add(socket.on('error', () => socket.destroy())));
  await new Promise<void>((resolve, reject) =>
    server.on('error', reject).listen(port, host, resolve),
  );
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  return (server.address() as AddressInfo).port;
}

/** Starts a server that responds with exactly these bytes, and resolves to its URL. */
export async function rawServer(response: string): Promise<string> {
  const server = createServer((socket) => socket.once('data', () => socket.end(response)));
  return `http://127.0.0.1:${await listen(server)}/`;
}

export async function bodyOf(url: string, options?: HttpRequestOptions): Promise<string> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of (await httpRequest(url, options)).body) chunks.push(chunk);
  return Buffer.concat(chunks).toString();
}

interface Certificate {
  readonly key: string;
  /** The certificate, followed by its intermediates. */
  readonly cert: string;
  /** A file that contains only this certificate. */
  readonly file: string;
}

interface CertificateRequest {
  readonly commonName: string;
  /** Subject alternative names, such as `DNS:localhost,IP:127.0.0.1`. */
  readonly names?: string;
  readonly isCa?: boolean;
  /** If omitted, the certificate is self-signed. */
  readonly issuer?: Certificate;
  readonly days?: number;
}

/**
 * Returns a function that issues certificates. They are deleted after the file's tests have run.
 */
export function certificateIssuer(): (request: CertificateRequest) => Certificate {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-certificates-'));
  afterAll(() => rmSync(dir, { recursive: true }));
  const openssl = (...args: string[]) => execFileSync('openssl', args, { cwd: dir, stdio: 'pipe' });
  let serial = 0;
  return ({ commonName, names, isCa = false, issuer, days = 100 }) => {
    serial += 1;
    const file = join(dir, `${serial}.pem`);
    const key = `${file}.key`;
    const alternativeNames = names === undefined ? '' : `subjectAltName=${names}\n`;
    writeFileSync(join(dir, 'extensions'), `basicConstraints=CA:${isCa}\n${alternativeNames}`);
    openssl('ecparam', '-genkey', '-name', 'prime256v1', '-noout', '-out', key);
    openssl('req', '-new', '-key', key, '-subj', `/CN=${commonName}`, '-out', 'request');
    const signer = issuer
      ? ['-CA', issuer.file, '-CAkey', `${issuer.file}.key`]
      : ['-signkey', key];
    const contents = ['-extfile', 'extensions', '-days', `${days}`, '-set_serial', `${serial}`];
    openssl('x509', '-req', '-sha256', '-in', 'request', '-out', file, ...signer, ...contents);
    const cert = readFileSync(file, 'utf8') + (issuer?.cert ?? '');
    return { key: readFileSync(key, 'utf8'), cert, file };
  };
}
