import { readdir, stat } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import tls, { type SecureContext } from 'node:tls';
import { readTextFile, systemErrorText } from '@tserf/core/internal';
import { HttpError } from './http-error.js';

/** Locations of system CA bundles. The first one that exists is used. */
const systemBundles = [
  '/etc/ssl/certs/ca-certificates.crt', // Debian, Ubuntu, Alpine, Arch
  '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem', // Fedora, RHEL, Amazon Linux
  '/etc/ssl/ca-bundle.pem', // SUSE
  '/etc/ssl/cert.pem', // macOS, the BSDs
];

const systemDir = '/etc/ssl/certs';

/**
 * OpenSSL finds certificates in a directory only under the names that `openssl rehash` gives them.
 */
const hashedName = /^[\da-f]{8}\.\d+$/;

const pemCertificate = /-----BEGIN (TRUSTED )?CERTIFICATE-----[^-]+-----END \1CERTIFICATE-----/g;

/** Maximum number of cached contexts. Beyond it, the oldest is dropped. */
const cacheLimit = 100;

/**
 * Contexts by CA file, with '' as the key for the machine's store. They are cached because parsing
 * a whole store takes about 50 ms.
 */
const cache = new Map<string, { version: string; context: Promise<SecureContext> }>();

/**
 * Returns a context with the machine's trusted certificates, or only those in `caFile`. They are
 * reloaded when their files change.
 *
 * @throws {HttpError} With the code `TLS` if `caFile`, or the bundle set in the environment, is
 *   unusable.
 */
export async function trustedContext(caFile?: string): Promise<SecureContext> {
  const store = caFile === undefined ? machineStore() : fileStore(caFile);
  const version = (await Promise.all(store.paths.map(versionOf))).join('\n');
  const key = caFile ?? '';
  const cached = cache.get(key);
  if (cached?.version === version) return cached.context;

  // As in curl, an intermediate certificate in the store is a trust anchor, even without its root.
  const context = store
    .read()
    .then((ca) => tls.createSecureContext({ ca: [...new Set(ca)], allowPartialTrustChain: true }));
  cache.set(key, { version, context });
  context.catch(() => cache.delete(key));
  if (cache.size > cacheLimit) cache.delete(cache.keys().next().value as string);
  return context;
}

interface Store {
  /** The files and directories that the result of `read` depends on. */
  readonly paths: readonly string[];
  read(): Promise<string[]>;
}

function fileStore(file: string): Store {
  return { paths: [file], read: () => requiredCertificates(file) };
}

function machineStore(): Store {
  const { CURL_CA_BUNDLE, SSL_CERT_FILE, SSL_CERT_DIR, NODE_EXTRA_CA_CERTS } = process.env;
  const bundle = CURL_CA_BUNDLE || SSL_CERT_FILE;
  const dirs = SSL_CERT_DIR ? SSL_CERT_DIR.split(delimiter) : [systemDir];
  const extras = NODE_EXTRA_CA_CERTS ? [NODE_EXTRA_CA_CERTS] : [];
  return {
    paths: [...(bundle ? [bundle] : systemBundles), ...dirs, ...extras],
    async read() {
      const readBundle = SSL_CERT_DIR ? optionalCertificates : requiredCertificates;
      const found = bundle ? await readBundle(bundle) : await systemCertificates();
      for (const file of [...(await hashedFiles(dirs)), ...extras])
        found.push(...(await optionalCertificates(file)));
      return found;
    },
  };
}

async function systemCertificates(): Promise<string[]> {
  const found = keychainCertificates();
  for (const file of systemBundles) {
    const bundle = await optionalCertificates(file);
    if (bundle.length > 0) return [...found, ...bundle];
  }
  // Fall back to Node.js's bundled roots, because Windows fetches most roots on demand and minimal
  // containers have no store at all.
  return [...found, ...tls.rootCertificates];
}

/** The macOS and Windows stores are not files. */
function keychainCertificates(): string[] {
  if (process.platform !== 'darwin' && process.platform !== 'win32') return [];
  return tls.getCACertificates('system');
}

async function hashedFiles(dirs: readonly string[]): Promise<string[]> {
  const files: string[] = [];
  for (const dir of dirs) {
    const names = await readdir(dir).catch(() => []);
    files.push(...names.filter((name) => hashedName.test(name)).map((name) => join(dir, name)));
  }
  return files;
}

async function requiredCertificates(file: string): Promise<string[]> {
  const text = await readTextFile(file, 'none').catch((error) => {
    throw new HttpError('TLS', `cannot read the CA file ${file}: ${systemErrorText(error)}`);
  });
  const found = text.match(pemCertificate);
  if (found === null) throw new HttpError('TLS', `the CA file ${file} contains no PEM certificate`);
  return [...found];
}

function optionalCertificates(file: string): Promise<string[]> {
  return requiredCertificates(file).catch(() => []);
}

async function versionOf(path: string): Promise<string> {
  const stats = await stat(path).catch(() => undefined);
  return `${path} ${stats?.ino} ${stats?.size} ${stats?.ctimeMs}`;
}
