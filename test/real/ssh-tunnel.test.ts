import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Agent, call, tserf } from '../harness/agents.ts';
import { blocksOf, root } from '../harness/pages.ts';
import { freePort } from '../harness/ports.ts';
import { endAll, run } from '../harness/processes.ts';
import { startSshd } from '../harness/sshd.ts';

/* Signed deploys through the two tunnels of docs/access.md. */

const home = mkdtempSync(join(tmpdir(), 'tserf-tunnel-'));
const socket = join(home, 'rpc.sock');
const authorized = join(home, 'key.pub');
const [laptop = '', ci = ''] = blocksOf('docs/access.md')
  .filter(({ heading }) => heading === 'From another machine')
  .map(({ text }) => text);
let agent: Agent;
let ssh: string;

beforeAll(async () => {
  const { port, key } = await startSshd(home);
  const options = `-o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -S ${home}/master`;
  ssh = `command ssh -F none -p ${port} -i ${key} ${options}`;
  // Only the private half, as in CI.
  mkdirSync(join(home, '.ssh'));
  copyFileSync(key, join(home, '.ssh/id_ed25519'));
  const operators = join(home, 'operators');
  writeFileSync(operators, `ada namespaces="deploy.shop@tserf" ${readFileSync(authorized)}`);
  const apps = { shop: { dir: join(home, 'shop') } };
  const handlers = [{ use: '@tserf/handlers/deploy', with: { apps } }];
  const settings = {
    operators,
    trust_domain: 'test',
    data_dir: home,
    rpc_socket: socket,
    handlers,
  };
  writeFileSync(join(home, 'agent.json'), JSON.stringify(settings));
  agent = await Agent.start(tserf, { node: 'web', flags: [`-config-file=${home}/agent.json`] });
});

afterAll(async () => {
  await endAll();
  rmSync(home, { recursive: true });
});

async function play(commands: string, environment = {}) {
  const own = commands
    .replace(/\w+@balancer/, '127.0.0.1')
    .replace('/run/tserf/rpc.sock', socket)
    .replaceAll(/127.0.0.1:(17373|7373)/g, (_, port) => `<${port}>`)
    .replace('<7373>', agent.rpc)
    .replaceAll('<17373>', `127.0.0.1:${await freePort()}`);
  const script = `set -e; cd; tar -czf shop.tar.gz operators
    ssh() { ${ssh} -M "$@" >/dev/null 2>&1; }
    tserf() { ${[tserf.command, ...tserf.before].join(' ')} "$@"; }
    trap '${ssh} -O exit 127.0.0.1' EXIT
    ${own}`;
  return run('bash', ['-c', script], { HOME: home, SSH_AUTH_SOCK: '', ...environment });
}

test('a laptop deploys through the socket', async () => {
  const { stdout, stderr } = await play(`${laptop}tserf deploy shop 0.9 --artifact shop.tar.gz`);

  expect(stdout, stderr).toContain('shop 0.9 succeeded on 1 node');
});

test('CI deploys with a token, and a key that may only open the tunnel', async () => {
  const page = readFileSync(join(root, 'docs/access.md'), 'utf8');
  const limits = /`(restrict,.*?)`/.exec(page)?.[1]?.replace('127.0.0.1:7373', agent.rpc);
  writeFileSync(authorized, `${limits} ${readFileSync(authorized)}`);
  const permissions = '-permissions=read,plugin:deploy';
  const token = await call(tserf, 'token', 'temporary', permissions, `-rpc-addr=${socket}`);

  const { stdout, stderr } = await play(ci, { TSERF_RPC_AUTH: token.stdout.trim() });

  expect(stdout, stderr).toContain('shop 1.0 succeeded on 1 node');
});
