// @module-tag ci
// @module-tag serial
// @module-tag needs/docker
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest';
import { tserf } from '../harness/agents.ts';
import { docker } from '../harness/docker.ts';
import {
  buildNodeImage,
  buildSerfImage,
  buildShellImage,
  nodeImage,
  serfImage,
  shellImage,
} from '../harness/docker-images.ts';
import { eventually } from '../harness/eventually.ts';
import { freePort } from '../harness/ports.ts';
import { killAll, Running, run } from '../harness/processes.ts';
import { cli } from './cli.ts';

/** Name prefix for everything that these tests create. */
const prefix = `images-${process.pid}`;

/** Holds the test's files and Docker's configuration. */
let dir: string;

beforeAll(() => {
  buildNodeImage();
  buildShellImage();
  buildSerfImage();
});

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-images-'));
  return async () => {
    await killAll();
    for (const name of made('ps', '-a', '--format={{.Names}}')) docker('rm', '-f', name);
    for (const name of made('network', 'ls', '--format={{.Name}}')) docker('network', 'rm', name);
    for (const name of made('image', 'ls', '--format={{.Repository}}:{{.Tag}}')) {
      docker('image', 'rm', '-f', name);
    }
    rmSync(dir, { recursive: true });
  };
});

afterAll(() => {
  docker('image', 'rm', '-f', nodeImage, shellImage, serfImage);
});

test("tserf's own image includes plugins", async () => {
  write({
    'node_modules/images-plugin/package.json':
      '{"name":"images-plugin","version":"1.0.0","type":"module","exports":"./index.js"}',
    'node_modules/images-plugin/index.js': "export default { name: 'greeter', onUser() {} };\n",
    'agent.yaml': 'bind: 127.0.0.1\nhandlers: [{ use: images-plugin }]\n',
  });
  const name = `${prefix}/tserf`;

  const args = ['-plugins', 'images-plugin', `-base=${nodeImage}`, `-t=${name}`];
  const build = [tserf.command, ...tserf.before, 'docker', 'image', 'build', ...args];
  const built = await run('env', [`--chdir=${dir}`, ...build]);

  expect(built.code, built.stderr).toBe(0);
  expect(built.stdout).toBe(`${name}\n`);
  const config = `--volume=${join(dir, 'agent.yaml')}:/etc/agent.yaml:ro`;
  const checked = docker('run', '--rm', config, name, 'config', 'check', '/etc/agent.yaml');
  expect(checked).toBe('/etc/agent.yaml: ok');
});

test('a cluster can use an image from a private registry after docker login', async () => {
  const registry = await startRegistry();
  const image = `${registry}/${prefix}/serf:1`;
  const up = ['cluster', 'up', prefix, image, '-n=1'];
  docker('tag', serfImage, image);
  const login = ['--config', dir, 'login', registry, '-u=ada', `-p=${password}`];
  docker(...login);
  docker('--config', dir, 'push', image);
  docker('image', 'rm', image);

  const make = (config: string) =>
    run(tserf.command, [...tserf.before, 'docker', ...up], { DOCKER_CONFIG: config });

  const strange = await make('/nonexistent');
  expect(strange.stderr).toMatch(
    /^Error: no image "\S+" on unix:\S+ \(.*\), and docker cannot pull it: /m,
  );
  expect(strange.code).toBe(4);
  const allowed = await make(dir);
  await cli('cluster', 'down', prefix, '-yes');

  expect(allowed.code, allowed.stderr).toBe(0);
  expect(allowed.stderr).toMatch(new RegExp(`^pull ${image} `, 'm'));
});

test('a passthrough command forwards keystrokes, signals and the terminal to docker', async () => {
  const script = 'trap "echo stopped; exit 3" INT; tty; while :; do sleep 0.1; done';
  const app = [
    'docker',
    'run',
    '-it',
    `--name=${prefix}-app`,
    shellImage,
    'sh',
    '-c',
    `'${script}'`,
  ];
  const command = [tserf.command, ...tserf.before, ...app].join(' ');
  const terminal = new Running('script', ['-qec', command, '/dev/null'], {}, 'pipe');
  await terminal.printed(/^\/dev\/pts/m);

  terminal.child.stdin?.write('\x03');

  expect(await terminal.exited).toBe(3);
  expect(terminal.stdout.match(/stopped/g)).toHaveLength(1);
});

test('containers reach each other only on the same network, and only if it allows that', async () => {
  const open = `${prefix}-open`;
  const closed = `${prefix}-closed`;
  docker('network', 'create', open);
  docker('network', 'create', '-o', 'com.docker.network.bridge.enable_icc=false', closed);
  for (const [name, network] of Object.entries({ a: open, b: open, c: closed, d: closed })) {
    const flags = ['-d', `--name=${prefix}-${name}`, `--network=${network}`];
    docker('run', ...flags, shellImage, 'sleep', '1000');
  }
  const ping = (from: string, to: string) =>
    cli('ping', `${prefix}-${from}`, `${prefix}-${to}`, '-count=1');

  const [same, between, without] = await Promise.all([
    ping('a', 'b'),
    ping('a', 'c'),
    ping('c', 'd'),
  ]);

  expect(same.stdout).toMatch(/: 1 of 1 pings answered, [\d.]+ ms on average$/m);
  expect(same.code).toBe(0);
  expect(between.stderr).toBe('Reason: they are in different networks, which Docker isolates.\n');
  expect(between.code).toBe(1);
  expect(without.stderr).toContain(`${closed} allows no traffic between its containers (icc off)`);
  expect(without.code).toBe(1);
});

test('the audit finds open ports, and agents that accept commands from anyone', async () => {
  const agent = [serfImage, 'agent', '-rpc-addr=0.0.0.0:7373'];
  const network = `${prefix}-net`;
  docker('network', 'create', network);
  const start = (name: string, ...args: readonly string[]) =>
    docker('run', '-d', `--name=${prefix}-${name}`, `--network=${network}`, ...args);
  start('open', '-p=7946', ...agent);
  start('locked', ...agent, '-rpc-auth=key');

  const found = await eventually(
    async () => {
      const { stdout } = await cli('firewall', 'audit', '-format=json');
      const all: { id: string; severity: string; text: string }[] = JSON.parse(stdout);
      const own = all.filter(({ text }) => text.startsWith(prefix));
      expect(own).toHaveLength(2);
      return own;
    },
    { withinMs: 60_000 },
  );

  expect(found).toEqual([
    {
      id: 'open-port',
      severity: 'medium',
      text: expect.stringMatching(/-open: .* port 7946\/tcp .*INPUT rules.* DOCKER-USER/),
    },
    { id: 'open-rpc', severity: 'high', text: expect.stringMatching(/-open: its agent accepts/) },
  ]);
});

const password = 'correct horse???';

/** Starts a registry with one user on a free local port. */
async function startRegistry(): Promise<string> {
  const address = `127.0.0.1:${await freePort()}`;
  write({
    // The bcrypt hash of the password above.
    users: 'ada:$2y$05$LYGKbSMlLKRCBklTGhqLuO1L4Sft4xwVWxbVddNKP7v.cRJQlpOCy\n',
    'registry.yml': `version: 0.1
log: { level: error }
storage: { filesystem: { rootdirectory: ${join(dir, 'registry')} } }
http: { addr: '${address}' }
auth: { htpasswd: { realm: test, path: ${join(dir, 'users')} } }
`,
  });
  new Running('docker-registry', ['serve', join(dir, 'registry.yml')]);
  await eventually(async () => expect((await fetch(`http://${address}/v2/`)).status).toBe(401), {
    withinMs: 60_000,
  });
  return address;
}

function write(files: Readonly<Record<string, string>>): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, path)), { recursive: true });
    writeFileSync(join(dir, path), text);
  }
}

/**
 * Lists the names of the objects that these tests created. The arguments must make Docker print one
 * name per line.
 */
function made(...list: readonly string[]): string[] {
  return docker(...list)
    .split('\n')
    .filter((name) => name.includes(prefix));
}
