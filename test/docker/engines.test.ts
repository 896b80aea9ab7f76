// @module-tag ci
// @module-tag needs/docker
// @module-tag needs/sshd
// Compares the engine that the real docker CLI reaches with the one that tserf reaches. The engines
// are fakes that tell their names, except for the real one at the standard socket.
import { execFile, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener, type Server } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir, userInfo } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { connectEngine, listClusters } from '@tserf/docker-tools';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { runInProcess } from '../harness/in-process.ts';
import { killAll, processesWith, Running, run } from '../harness/processes.ts';
import { startSshd } from '../harness/sshd.ts';

const dir = mkdtempSync(join(tmpdir(), 'tserf-engines-'));
const at = (...names: readonly string[]) => join(dir, ...names);
const servers: Server[] = [];
/** The requests of all fake engines, each as `ENGINE METHOD PATH`. */
const requests: string[] = [];

type Variables = Readonly<Record<string, string | undefined>>;

const socket = (name: string) => `unix://${at(name, 'docker.sock')}`;
const [tcp, tls] = await Promise.all([startEngine('tcp'), startTlsEngine()]);
const ssh = `ssh://${userInfo().username}@far`;
const base = { PATH: `${at('bin')}:${process.env['PATH']}`, HOME: at('home') };
/** A configuration directory with the contexts, and `colima` as its current one. */
const configured = { DOCKER_CONFIG: at('settings') };
const certificates = { DOCKER_CERT_PATH: at('certs') };

beforeAll(async () => {
  for (const name of ['colima', 'rootless', 'far']) await startEngine(name, socket(name));
  await startSsh();
  const files = ['ca', 'cert', 'key'].map((file) => `${file}=${at('certs', `${file}.pem`)}`);
  const contexts = {
    colima: socket('colima'),
    rootless: socket('rootless'),
    stopped: socket('stopped'),
    remote: ssh,
    plain: tcp,
    secure: `${tls},${files.join(',')}`,
    unverified: `${tls},${files.slice(1).join(',')},skip-tls-verify=true`,
    untrusted: `${tls},${files.slice(1).join(',')}`,
  };
  for (const [name, host] of Object.entries(contexts))
    await docker(configured, 'context', 'create', name, `--docker=host=${host}`);
  await docker(configured, 'context', 'use', 'colima');
  const user = { HOME: at('ada') };
  await docker(user, 'context', 'create', 'desktop', `--docker=host=${socket('colima')}`);
  await docker(user, 'context', 'use', 'desktop');
  write('stale/config.json', '{"currentContext":"deleted"}');
});

afterAll(async () => {
  await killAll();
  for (const server of servers) server.close().closeAllConnections();
  rmSync(dir, { recursive: true });
});

interface Setup {
  readonly env: Variables;
  /** The value of `--host`, which tserf takes as `-host`. */
  readonly host?: string;
  /** The engine that is reached, or what the error says. */
  readonly outcome: string | RegExp;
  /** Whether tserf reaches the engine if the CLI isn't installed. */
  readonly needsNoCli?: true;
}

const context = (name: string) => ({ ...configured, DOCKER_CONTEXT: name });

const setups: Readonly<Record<string, Setup>> = {
  nothing: { env: {}, outcome: 'standard', needsNoCli: true },
  'a current context in the home directory': { env: { HOME: at('ada') }, outcome: 'colima' },
  'a current context in DOCKER_CONFIG': { env: configured, outcome: 'colima' },
  'DOCKER_CONFIG over the home directory': {
    env: { HOME: at('ada'), DOCKER_CONFIG: at('empty') },
    outcome: 'standard',
    needsNoCli: true,
  },
  'DOCKER_CONTEXT over the current context': { env: context('rootless'), outcome: 'rootless' },
  'the context default': { env: context('default'), outcome: 'standard', needsNoCli: true },
  'DOCKER_HOST over the current context': {
    env: { ...configured, DOCKER_HOST: socket('rootless') },
    outcome: 'rootless',
    needsNoCli: true,
  },
  'DOCKER_HOST over DOCKER_CONTEXT': {
    env: { ...context('rootless'), DOCKER_HOST: tcp },
    outcome: 'tcp',
    needsNoCli: true,
  },
  'the flag over everything': {
    env: { ...context('secure'), DOCKER_HOST: tcp },
    host: socket('rootless'),
    outcome: 'rootless',
    needsNoCli: true,
  },
  'a rootless socket that nothing selects': {
    env: { XDG_RUNTIME_DIR: at('rootless') },
    outcome: 'standard',
    needsNoCli: true,
  },
  'an address without a scheme': { env: { DOCKER_HOST: tcp.slice(6) }, outcome: 'tcp' },
  'certificates without TLS': {
    env: { ...certificates, DOCKER_HOST: tcp },
    outcome: 'tcp',
    needsNoCli: true,
  },
  DOCKER_TLS_VERIFY: {
    env: { ...certificates, DOCKER_HOST: tls, DOCKER_TLS_VERIFY: '1' },
    outcome: 'tls',
  },
  DOCKER_TLS: { env: { ...certificates, DOCKER_HOST: tls, DOCKER_TLS: '1' }, outcome: 'tls' },
  'certificates in DOCKER_CONFIG': {
    env: { DOCKER_CONFIG: at('certs'), DOCKER_TLS_VERIFY: '1' },
    host: tls,
    outcome: 'tls',
  },
  'missing certificates': { env: { DOCKER_HOST: tcp, DOCKER_TLS_VERIFY: '1' }, outcome: /ca\.pem/ },
  'a context with TCP': { env: context('plain'), outcome: 'tcp' },
  'a context with certificates': { env: context('secure'), outcome: 'tls' },
  'a context that skips verification': { env: context('unverified'), outcome: 'tls' },
  'a context that does not trust its engine': {
    env: context('untrusted'),
    outcome: /at tcp:\S+ \(context untrusted\): .*x509[^\n]*\n$/,
  },
  'a context with SSH': { env: context('remote'), outcome: 'far' },
  'DOCKER_HOST with SSH': { env: { DOCKER_HOST: ssh }, outcome: 'far' },
  'an SSH login that fails': {
    env: { DOCKER_HOST: 'ssh://no-such-user@far' },
    outcome: /at ssh:\S+ \(DOCKER_HOST\): .*Permission denied/s,
  },
  'a context whose engine is stopped': {
    env: context('stopped'),
    outcome: /at unix:\S+ \(context stopped\): .*\nWhat to do: nothing listens there/,
  },
  'an unknown context': { env: context('typo'), outcome: /context "typo"/ },
  'a current context that was deleted': {
    env: { DOCKER_CONFIG: at('stale') },
    outcome: /"deleted"/,
  },
  'a Windows pipe': { env: { DOCKER_HOST: 'npipe:////./pipe/docker_engine' }, outcome: /protocol/ },
  'an unknown scheme': { env: { DOCKER_HOST: 'ftp://far' }, outcome: /ftp:\/\/far/ },
};

test.each(Object.entries(setups))('%s', async (_, { env, host, outcome, needsNoCli }) => {
  const flags = host === undefined ? [] : [`--host=${host}`];
  const list = (more: Variables) =>
    runInProcess(['docker', 'cluster', 'ls', ...flags], { ...base, ...env, ...more });

  const byDocker = await engineOf(() =>
    docker(env, ...flags, 'volume', 'ls').then(
      () => true,
      () => false,
    ),
  );
  const byTserf = await engineOf(async () => (await list({})).code === 0);
  const withoutCli = await engineOf(async () => (await list({ PATH: at('empty') })).code === 0);

  expect(byDocker).toBe(typeof outcome === 'string' ? outcome : 'none');
  expect(byTserf).toBe(byDocker);
  expect(withoutCli).toBe(needsNoCli ? byDocker : 'none');
  if (typeof outcome !== 'string') expect((await list({})).stderr).toMatch(outcome);
});

test.each([
  ['rootless', 'rootless'],
  ['secure', 'tls'],
  ['remote', 'far'],
])(
  'with the context %s, the CLI pulls on the engine that lacks the image',
  async (name, engine) => {
    const up = ['docker', 'cluster', 'up', 'lab', 'serf'];

    const reached = await engineOf(
      async () => (await runInProcess(up, { ...base, ...context(name) })).code === 0,
    );

    expect(reached).toBe(engine);
    expect(requests).toContain(`${engine} POST /images/create`);
  },
);

test('an engine stays the same when the current context changes', async () => {
  const env = { DOCKER_CONFIG: at('changing') };
  await docker(env, 'context', 'create', 'first', `--docker=host=${tcp}`);
  await docker(env, 'context', 'use', 'first');
  const engine = await connectEngine({ env: { ...base, ...env } });

  await docker(env, 'context', 'use', 'default');
  // More requests than the open connections can take.
  const lists = () => Promise.all([listClusters(engine), listClusters(engine)]);

  expect(await engineOf(async () => Boolean(await lists()))).toBe('tcp');
  expect(requests.filter((request) => !request.endsWith('/_ping'))).toHaveLength(6);
});

test('many requests at once do not exceed the logins that sshd allows', async () => {
  const engine = await connectEngine({ env: { ...base, ...context('remote') } });

  const lists = await Promise.all(Array.from({ length: 15 }, () => listClusters(engine)));

  expect(lists.flat()).toEqual([]);
});

test('tserf keeps running while a request is pending in the CLI, and then exits', async () => {
  const args = [...tserf.before, 'docker', 'cluster', 'ls'];

  expect(await run(tserf.command, args, { ...base, ...context('remote') })).toEqual({
    code: 0,
    stdout: `There are no clusters on ${ssh} (context remote).\n`,
    stderr: '',
  });
});

test('an interrupted command leaves no connection to a stalled engine', async () => {
  const stalled = createServer();
  const host = await listenOnPort(stalled);
  const command = new Running(tserf.command, [...tserf.before, 'docker', 'cluster', 'ls'], {
    ...base,
    DOCKER_HOST: host,
  });
  // Like a frozen engine, it doesn't react to the end of a request.
  stalled.removeAllListeners('connection');
  const [connection] = await once(stalled, 'connection');
  onTestFinished(() => connection.destroy());
  expect(processesWith(host)).toHaveLength(2);

  command.signal('SIGINT');

  expect(await command.exited).toBe(130);
  await eventually(() => expect(processesWith(host)).toEqual([]), {
    withinMs: 10_000,
    everyMs: 100,
  });
});

test.each([
  ['directly', { PATH: at('empty') }],
  ['through the CLI', {}],
])('a response that is cut off is an error, %s', async (_, env) => {
  const server = createServer((_request, response) => {
    response.writeHead(200, { 'content-length': 100 }).write('{', () => response.socket?.end());
  });
  const host = await listenOnPort(server);

  await expect(connectEngine({ host, env: { ...base, ...env } })).rejects.toThrow(
    /^cannot reach the Docker Engine at .*: aborted/,
  );
});

// dockerode reads the variables of the real process, which the table above leaves alone.
test.each<[string, Variables, string[], string]>([
  ['another engine', { DOCKER_HOST: tcp }, [`--host=${socket('rootless')}`], 'rootless'],
  ['a malformed address', { DOCKER_HOST: 'tcp://[' }, [`--host=${tcp}`], 'tcp'],
  ['unused certificates', { DOCKER_HOST: tcp, DOCKER_CERT_PATH: at('empty') }, [], 'tcp'],
  ['TLS', { ...certificates, DOCKER_HOST: tls, DOCKER_TLS_VERIFY: '1' }, [], 'tls'],
  ['SSH', { DOCKER_HOST: ssh, SSH_AUTH_SOCK: at('no-agent') }, [], 'far'],
])(
  'a process with variables for %s reaches the engine of docker',
  async (_, env, flags, engine) => {
    const args = [...tserf.before, 'docker', 'cluster', 'ls', ...flags];

    const byDocker = await engineOf(async () =>
      Boolean(await docker(env, ...flags, 'volume', 'ls')),
    );
    const byTserf = await engineOf(async () => {
      expect(await run(tserf.command, args, { ...base, ...env })).toMatchObject({
        code: 0,
        stderr: '',
      });
      return true;
    });

    expect([byDocker, byTserf]).toEqual([engine, engine]);
  },
);

/** Returns the engines that an action asks. It resolves to whether it has succeeded. */
async function engineOf(action: () => Promise<boolean>): Promise<string> {
  requests.length = 0;
  const isOk = await action();
  const asked = new Set(requests.map((request) => request.split(' ')[0]));
  return [...asked].join(' and ') || (isOk ? 'standard' : 'none');
}

function docker(env: Variables, ...args: readonly string[]) {
  return promisify(execFile)('docker', args, { env: { ...base, ...env } });
}

function write(path: string, text: string): void {
  mkdirSync(at(path, '..'), { recursive: true });
  writeFileSync(at(path), text, { mode: 0o755 });
}

/** An engine without containers, networks, volumes or images. */
function emptyEngine(name: string): RequestListener {
  const answers: Readonly<Record<string, unknown>> = {
    '/_ping': 'OK',
    '/version': { Version: '28.0.1', ApiVersion: '1.48' },
    '/containers/json': [],
    '/networks': [],
    '/volumes': { Volumes: [] },
  };
  return ({ method, url = '' }, response) => {
    const path = url.replace(/^\/v[\d.]+\//, '/').replace(/\?.*/, '');
    requests.push(`${name} ${method} ${path}`);
    response.writeHead(path in answers ? 200 : 404, { 'content-type': 'application/json' });
    response.end(JSON.stringify(answers[path] ?? { message: 'no such thing' }));
  };
}

async function startEngine(name: string, host?: string): Promise<string> {
  const server = createServer(emptyEngine(name));
  if (host === undefined) return listenOnPort(server);
  servers.push(server);
  mkdirSync(at(name));
  await once(server.listen(host.slice('unix://'.length)), 'listening');
  return host;
}

/** One self-signed certificate serves as the authority, and for both sides. */
function startTlsEngine(): Promise<string> {
  mkdirSync(at('certs'));
  const request = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=engine
    -addext subjectAltName=IP:127.0.0.1 -keyout key.pem -out cert.pem`;
  execFileSync('openssl', request.split(/\s+/), { cwd: at('certs'), stdio: 'pipe' });
  const [cert = '', key] = ['cert.pem', 'key.pem'].map((file) =>
    readFileSync(at('certs', file), 'utf8'),
  );
  write('certs/ca.pem', cert);
  const options = { cert, key, ca: cert, requestCert: true };
  return listenOnPort(createTlsServer(options, emptyEngine('tls')));
}

async function listenOnPort(server: Server): Promise<string> {
  servers.push(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `tcp://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Makes `far` a real SSH server, whose own docker CLI uses the engine of that name. */
async function startSsh(): Promise<void> {
  const SetEnv = `DOCKER_HOST=${socket('far')} "PATH=${process.env['PATH']}"`;
  const { port, key } = await startSshd(dir, { SetEnv, MaxStartups: '10' });
  const settings = `HostName 127.0.0.1\nPort ${port}\nIdentityFile ${key}\nBatchMode yes
StrictHostKeyChecking no\nUserKnownHostsFile /dev/null\nLogLevel ERROR\nKexAlgorithms curve25519-sha256\n`;
  write('ssh-config', settings);
  // ssh finds its configuration through the user database rather than HOME.
  write('bin/ssh', `#!/bin/sh\nexec /usr/bin/ssh -F '${at('ssh-config')}' "$@"\n`);
}
