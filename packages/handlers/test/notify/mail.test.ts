import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SMTPServer, type SMTPServerOptions } from 'smtp-server';
import {
  afterAll,
  afterEach,
  beforeEach,
  describe,
  expect,
  onTestFinished,
  test,
  vi,
} from 'vitest';
import { mail, mailOptions } from '../../src/notify/channels/mail.js';

/** The server's apparent address. */
const network = vi.hoisted(() => ({ remoteAddress: '127.0.0.1' }));

vi.mock('@tserf/agent/experimental', async (original) => {
  const api = await original<typeof import('@tserf/agent/experimental')>();
  const connectTcp: typeof api.connectTcp = async (...args) =>
    Object.defineProperty(await api.connectTcp(...args), 'remoteAddress', {
      value: network.remoteAddress,
    });
  return { ...api, connectTcp };
});

vi.mock(import('node:os'), async (original) => ({
  ...(await original()),
  hostname: () => 'web-1',
}));

// The certificate is self-signed, like the "snakeoil" certificate of Debian's Postfix.
const dir = mkdtempSync(join(tmpdir(), 'tserf-mail-'));
const request = 'req -x509 -newkey rsa:2048 -nodes -keyout key -out cert -subj /CN=localhost';
execFileSync('openssl', request.split(' '), { cwd: dir, stdio: 'pipe' });
const ca = join(dir, 'cert');

afterAll(() => rmSync(dir, { recursive: true }));
afterEach(() => {
  vi.unstubAllEnvs();
  network.remoteAddress = '127.0.0.1';
});

const addresses = { from: 'tserf@example.com', to: 'ops@example.com' };

/** A server that offers STARTTLS, and records the logins and whether each mail was encrypted. */
async function mailServer(options: SMTPServerOptions = {}) {
  const seen: string[] = [];
  const server = new SMTPServer({
    key: readFileSync(join(dir, 'key')),
    cert: readFileSync(ca),
    authOptional: true,
    disableReverseLookup: true,
    onAuth({ username, password }, _, done) {
      seen.push(`${username} ${password}`);
      done(null, { user: username });
    },
    onData(stream, { secure }, done) {
      seen.push(secure ? 'encrypted' : 'plain');
      stream.resume().on('end', () => done());
    },
    ...options,
  });
  server.on('error', vi.fn());
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => new Promise<void>((resolve) => server.close(resolve)));
  return { seen, address: `localhost:${(server.server.address() as AddressInfo).port}` };
}

function send(options: object) {
  const channel = mail(mailOptions.parse({ ...addresses, ...options }), 'self');
  return channel.send(
    { lines: ['web-1 failed'], incidents: [] },
    {
      signal: new AbortController().signal,
    },
  );
}

const login = { user: 'ada@example.com', password: 'a/b+c' };

test.each([
  [{ server: 'smtp://localhost' }, { host: 'localhost', port: 25, startsWithTls: false }],
  [
    { server: 'smtp://[::1]/', ...login },
    { host: '::1', port: 587, startsWithTls: false },
  ],
  [{ server: 'smtps://mail.example' }, { port: 465, startsWithTls: true }],
  [{ server: 'smtp://mail.example:465' }, { port: 465, startsWithTls: true }],
])('%j means %j', (options, expected) => {
  expect(mailOptions.parse({ ...addresses, ...options })).toMatchObject(expected);
});

test.each([
  [{ server: 'mail.example' }, 'expected smtp://HOST'],
  [{ server: 'smtp://mail.example?secure=true' }, 'expected smtp://HOST'],
  [{ server: 'smtp://ada:pw@mail.example' }, "credentials belong in 'user' and 'password'"],
  [{ server: 'smtp://mail.example', user: 'ada' }, 'both a user and a password'],
])('%j is refused', (options, reason) => {
  expect(() => mailOptions.parse({ ...addresses, ...options })).toThrow(reason);
});

test('a relay on this machine may have a self-signed certificate', async () => {
  const { address, seen } = await mailServer({ disabledCommands: ['AUTH'] });

  await send({ server: `smtp://${address}` });

  expect(seen).toEqual(['encrypted']);
});

test.each(['smtp', 'smtps'])(
  'with %s, credentials are sent only to a server that the machine trusts',
  async (scheme) => {
    const { address, seen } = await mailServer({ secure: scheme === 'smtps' });
    const server = `${scheme}://${address}`;
    vi.stubEnv('SSL_CERT_DIR', dir);

    await expect(send({ server, ...login })).rejects.toThrow('self-signed certificate');
    vi.stubEnv('CURL_CA_BUNDLE', ca);
    await send({ server, ...login });

    expect(seen).toEqual(['ada@example.com a/b+c', 'encrypted']);
  },
);

describe('a server on another machine', () => {
  beforeEach(() => {
    network.remoteAddress = '192.0.2.1';
  });

  test('needs a trusted certificate, a CA file or insecure', async () => {
    const { address, seen } = await mailServer();
    const server = `smtp://${address}`;

    await expect(send({ server })).rejects.toThrow('self-signed certificate');
    await send({ server, ca, user: 'ada', password: '%41' });
    await send({ server, insecure: true });

    expect(seen).toEqual(['ada %41', 'encrypted', 'encrypted']);
  });

  test('gets no password without TLS', async () => {
    const { address, seen } = await mailServer({ disabledCommands: ['STARTTLS'] });

    await expect(send({ server: `smtp://${address}`, ...login })).rejects.toThrow('STARTTLS');

    expect(seen).toEqual([]);
  });
});

test('a recipient that the server rejects is reported, although the others get the mail', async () => {
  const { address, seen } = await mailServer({
    onRcptTo: (to, _, done) => done(to.address.startsWith('ops') ? null : new Error('unknown')),
  });

  const problem = await send({ server: `smtp://${address}`, to: [addresses.to, 'x@example.com'] });

  expect(problem).toBe('the server rejected x@example.com');
  expect(seen).toHaveLength(1);
});

test("a machine whose name has no domain greets with the sender's", async () => {
  const greetings: string[] = [];
  const { address } = await mailServer({
    onMailFrom(_, { hostNameAppearsAs }, done) {
      greetings.push(hostNameAppearsAs);
      done();
    },
  });

  await send({ server: `smtp://${address}`, from: 'Alerts <tserf@example.com>' });

  expect(greetings).toEqual(['example.com']);
});
