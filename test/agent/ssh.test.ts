// @module-tag nightly
// @module-tag needs/sshd
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { parse } from 'yaml';
import { TestKey } from '../../packages/signing/test/keys.ts';
import { Agent, call, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { blocksOf, root } from '../harness/pages.ts';
import { freePort } from '../harness/ports.ts';
import { killAll, Running, run } from '../harness/processes.ts';
import { startSshd } from '../harness/sshd.ts';

/*
 * Tests `-rpc-addr=ssh://…` with a real SSH server, as described in docs/guides/laptop-and-ci.md.
 */

const dir = mkdtempSync(join(tmpdir(), 'tserf-ssh-'));
const socket = join(dir, 'rpc.sock');
const page = 'docs/guides/laptop-and-ci.md';
const tserfLine = [tserf.command, ...tserf.before].join(' ');
const ci = TestKey.make(dir, 'ci');
const stranger = TestKey.make(dir, 'stranger');
const env = { PATH: `${dir}/bin:${process.env['PATH']}`, HOME: dir, SSH_AUTH_SOCK: '' };
let sshPort: number;
let agent: Agent;

function script(path: string, body: string): void {
  writeFileSync(join(dir, path), `#!/bin/sh\n${body}\n`, { mode: 0o755 });
}

/** Adds a host whose key is restricted by these authorized_keys options. */
function addHost(name: string, options: string): void {
  const key = TestKey.make(dir, name);
  appendFileSync(join(dir, 'key.pub'), `${options} ${key.line}\n`);
  const config = readFileSync(join(dir, 'ssh_config'), 'utf8');
  writeFileSync(join(dir, 'ssh_config'), `Host ${name}\n IdentityFile ${key.path}\n${config}`);
}

beforeAll(async () => {
  for (const name of ['bin', 'server-bin']) mkdirSync(join(dir, name));
  const server = await startSshd(dir, {
    SetEnv: `PATH=${dir}/server-bin:/usr/bin:/bin TSERF_RPC_ADDR=${socket}`,
  });
  sshPort = server.port;
  // The greeting simulates a login script that prints something.
  script('server-bin/tserf', `printf 'Welcome!'; exec ${tserfLine} "$@"`);
  script('bin/tserf', `exec ${tserfLine} "$@"`);
  // ssh ignores $HOME.
  script('bin/ssh', `exec /usr/bin/ssh -F ${dir}/ssh_config "$@"`);
  writeFileSync(
    join(dir, 'ssh_config'),
    `Host behind
       ProxyJump balancer
     Host shared
       ControlMaster auto
       ControlPersist 1m
       ControlPath ${dir}/master
     Host balancer behind shared
       IdentityFile ${server.key}
       RequestTTY force
       RemoteCommand tmux
     Host stranger
       IdentityFile ${stranger.path}
     Host balancer.example.com
       IdentityFile ${dir}/.ssh/id_ed25519
     Host *
       HostName 127.0.0.1
       Port ${sshPort}
       StrictHostKeyChecking accept-new
       UserKnownHostsFile ${dir}/known_hosts\n`,
  );
  const operators = join(dir, 'operators');
  const ada = readFileSync(`${server.key}.pub`, 'utf8');
  writeFileSync(
    operators,
    `ci namespaces="deploy.shop@tserf" ${ci.line}\nada namespaces="*@tserf" ${ada}`,
  );
  const settings = {
    operators,
    trust_domain: 'production',
    data_dir: join(dir, 'data'),
    rpc_socket: socket,
    http_addr: `127.0.0.1:${await freePort()}`,
    handlers: [
      {
        use: '@tserf/handlers/deploy',
        with: { apps: { shop: { dir: join(dir, 'shop'), log: 'echo listening' } } },
      },
      { use: '@tserf/handlers/exec' },
    ],
  };
  writeFileSync(join(dir, 'agent.json'), JSON.stringify(settings));
  agent = await Agent.start(tserf, { node: 'web', flags: [`-config-file=${dir}/agent.json`] });
});

/** Lists the command lines of the ssh clients that this file has started. */
async function sshProcesses(): Promise<string> {
  const pids = (await readdir('/proc')).filter((name) => /^\d+$/.test(name));
  const lines = await Promise.all(
    pids.map((pid) => readFile(`/proc/${pid}/cmdline`, 'utf8').catch(() => '')),
  );
  return lines.filter((line) => line.includes(`${dir}/ssh_config`)).join('\n');
}

afterEach(() =>
  eventually(async () => expect(await sshProcesses()).toBe(''), { withinMs: 30_000 }),
);

afterAll(async () => {
  await killAll();
  rmSync(dir, { recursive: true });
});

const via = (host: string, command: string, ...args: string[]) =>
  run(`${dir}/bin/tserf`, [command, `-rpc-addr=ssh://${host}`, ...args], env);

/** Starts a command in its own process group, as a terminal would. */
const startVia = (host: string, command: string, ...args: string[]) =>
  new Running('setsid', [`${dir}/bin/tserf`, command, `-rpc-addr=ssh://${host}`, ...args], env);

test('reaches the socket through an alias and a jump host, and leaves no ssh behind', async () => {
  const { stdout, stderr, code } = await via('behind', 'tags', '-set', 'via=ssh');

  expect(code, stdout + stderr).toBe(0);
  expect((await via(`shared:${sshPort}${socket}`, 'members')).stdout).toContain('via=ssh');
  expect(await sshProcesses()).toBe('');
  expect(existsSync(join(dir, 'master'))).toBe(false);
});

test('uploads a large release, signed with the key that is configured for the host', async () => {
  const content = randomBytes(20_000_000);
  mkdirSync(join(dir, 'large'));
  writeFileSync(join(dir, 'large/data'), content);

  const { stdout, stderr } = await via('balancer', 'deploy', 'shop', '1', join(dir, 'large'));

  expect(stdout, stderr).toContain('shop 1 succeeded on 1 node');
  expect(readFileSync(join(dir, 'shop/current/data')).equals(content)).toBe(true);
});

test("reads an app's logs", async () => {
  const { stdout, stderr, code } = await via('balancer', 'logs', 'shop');

  expect(code, stdout + stderr).toBe(0);
  expect(stdout).toBe('web | listening\n');
});

test.each(['balancer', 'shared'])('Ctrl-C stops a command on the nodes (%s)', async (host) => {
  const master = (...args: string[]) => run(`${dir}/bin/ssh`, [...args, 'shared']);
  if (host === 'shared') await master('-oRemoteCommand=true');
  const exec = startVia(host, 'exec', 'echo started; sleep 100');
  await exec.printed(/started/);

  process.kill(-exec.pid, 'SIGINT');

  expect(await exec.exited).toBe(130);
  expect(exec.stderr).toContain('web: failed: interrupted');
  if (host === 'shared') expect((await master('-O', 'exit')).code).toBe(0);
});

test('ssh exits when the command is killed, or interrupted during the login', async () => {
  const monitor = startVia('balancer', 'monitor');
  await monitor.printed(/\[INFO\]/);
  await monitor.kill();

  const silent = createServer().listen(0, '127.0.0.1').unref();
  await once(silent, 'listening');
  const members = startVia(`balancer:${(silent.address() as AddressInfo).port}`, 'members');
  await once(silent, 'connection');
  members.signal('SIGINT');

  expect(await members.exited).toBe(130);
});

test('dashboard forwards the page until it is interrupted', async () => {
  const dashboard = startVia('balancer', 'dashboard');
  const [, origin, token = ''] = await dashboard.printed(/(http:\S+)\/#token=(\S+)/);
  const headers = { authorization: `Bearer ${decodeURIComponent(token)}` };
  const get = async (path: string) => (await fetch(origin + path, { headers })).text();

  const changes = await fetch(`${origin}/api/changes`, { headers });
  const first = await changes.body?.getReader().read();
  const [html, ...states] = await Promise.all(['/', ...Array(8).fill('/api/state')].map(get));
  const stranger = await fetch(`${origin}/api/state`);
  process.kill(-dashboard.pid, 'SIGINT');

  expect(stranger.status).toBe(401);
  expect(Buffer.from(first?.value ?? []).toString()).toContain('event: state');
  expect(html).toContain('<html');
  for (const state of states) expect(state).toContain('"web"');
  expect(await dashboard.exited).toBe(0);
});

test('explains why it cannot connect', async () => {
  addHost('bare', 'command="PATH=/nonexistent tserf relay"');
  addHost('nologin', 'command="echo This account is not available.; exit 1"');
  addHost('outsider', `command="tserf relay -rpc-addr=127.0.0.1:1"`);
  mkdirSync(join(dir, 'empty'));
  symlinkSync(process.execPath, join(dir, 'empty/node'));
  const reasonFor = async (host: string) => {
    const { code, stdout, stderr } = await via(host, 'members');
    expect(code).toBe(1);
    return stderr + stdout;
  };

  expect(await reasonFor('stranger')).toMatch(/Permission denied.*could not connect or log in/s);
  expect(await reasonFor('bare')).toContain('ssh://bare: tserf is not installed on the server');
  expect(await reasonFor('nologin')).toContain('exited with 1): This account is not available.');
  expect(await reasonFor('outsider')).toMatch(
    /cannot reach the agent on the server: .*connection refused/,
  );
  expect(await reasonFor('-oProxyCommand=id')).toContain('invalid SSH address');
  const withoutSsh = await run(`${dir}/bin/tserf`, ['members'], {
    PATH: join(dir, 'empty'),
    TSERF_RPC_ADDR: 'ssh://balancer',
  });
  expect(withoutSsh.stdout).toContain('ssh is not installed on this machine');
});

test('a remembered server that is down is replaced, but not one that is untrusted or refuses the login', async () => {
  addHost('stopped', 'command="tserf relay -rpc-addr=127.0.0.1:1"');
  const config = readFileSync(join(dir, 'ssh_config'), 'utf8');
  writeFileSync(join(dir, 'impostors'), `impostor ${stranger.line}\n`);
  const impostor = `Host impostor\n HostKeyAlias impostor\n UserKnownHostsFile ${dir}/impostors`;
  writeFileSync(join(dir, 'ssh_config'), `${impostor}\n${config}`);
  const silent = createServer(() => {})
    .listen(0, '127.0.0.1')
    .unref();
  await once(silent, 'listening');
  const file = join(dir, 'cluster');
  writeFileSync(
    `${file}-servers`,
    JSON.stringify({ cluster: 'production', node: 'web', address: 'ssh://balancer' }),
  );
  const after = (first: string, ...args: string[]) => {
    writeFileSync(file, JSON.stringify({ name: 'production', address: `ssh://${first}` }));
    return run(`${dir}/bin/tserf`, args, { ...env, TSERF_CLUSTER_FILE: file });
  };

  for (const [first, reason] of [
    ['balancer:1', 'Connection refused'],
    [`balancer:${(silent.address() as AddressInfo).port}`, 'timed out'],
    ['stopped', 'cannot reach the agent'],
  ] as const) {
    const { stdout, stderr } = await after(first, 'members', '-format=json');
    expect(stderr).toMatch(new RegExp(`${reason}.*Trying web instead`, 's'));
    expect(JSON.parse(stdout).members).toMatchObject([{ name: 'web' }]);
  }
  for (const [first, reason] of [
    ['stranger', 'Permission denied'],
    ['impostor', 'Host key verification failed'],
  ] as const) {
    const { code, stderr } = await after(first, 'members');
    expect(code).toBe(1);
    expect(stderr).toContain(reason);
    expect(stderr).not.toContain('Trying');
  }
  expect((await after('balancer:1', 'run', 'shop', 'true')).stderr).toContain(
    '-rpc-addr=ssh://balancer (web)',
  );
});

test('the GitHub Actions job deploys with a restricted key, but only with its token', async () => {
  const [restriction] = /restrict,command=".*?"/.exec(readFileSync(join(root, page), 'utf8')) ?? [];
  // The user `ci` cannot open the socket, and so uses TCP.
  const overTcp = restriction?.replace('relay', `relay -rpc-addr=${agent.rpc}`);
  appendFileSync(join(dir, 'key.pub'), `${overTcp} ${ci.line}\n`);
  const workflow = parse(blocksOf(page).find(({ language }) => language === 'yml')?.text ?? '');
  const step = workflow.jobs.deploy.steps.at(-1);
  mkdirSync(join(dir, 'dist'));
  writeFileSync(join(dir, 'dist/index.html'), 'from CI');
  const permissions = '-permissions=read,plugin:deploy';
  const token = await call(tserf, 'token', 'temporary', permissions, `-rpc-addr=${socket}`);
  const runStep = (TSERF_RPC_AUTH: string) =>
    run('bash', ['-ec', `cd; ${step.run}`], {
      ...env,
      ...step.env,
      TSERF_RPC_ADDR: step.env.TSERF_RPC_ADDR.replace('ci@', ''),
      TSERF_RPC_AUTH,
      DEPLOY_KEY: readFileSync(ci.path, 'utf8').trim().replaceAll('\n', '\r\n'),
      GITHUB_SHA: 'f'.repeat(40),
    });

  const refused = await runStep('');
  const { code, stdout, stderr } = await runStep(token.stdout.trim());

  expect(refused.code).toBe(1);
  expect(refused.stderr).toContain('add your user to the tserf group');
  expect(code, stdout + stderr).toBe(0);
  expect(readFileSync(join(dir, 'shop/current/index.html'), 'utf8')).toBe('from CI');
});
