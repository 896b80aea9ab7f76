// @module-tag ci
// @module-tag serial
// @module-tag needs/docker
// @module-tag needs/namespaces
import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { runLabel } from '../../tools/test/docker-leftovers.mjs';
import { tserf } from '../harness/agents.ts';
import { docker, inside, membersOf } from '../harness/docker.ts';
import { buildNodeImage, buildSerfImage, nodeImage, serfImage } from '../harness/docker-images.ts';
import { eventually } from '../harness/eventually.ts';
import { play, type Reading } from '../harness/page-player.ts';
import { expectNoPlaceholders } from '../harness/placeholders.ts';
import { killAll, run } from '../harness/processes.ts';
import { cli, start } from './cli.ts';

const generous = { withinMs: 120_000 };
/** The name is unique, because other clusters may share this engine. */
const name = `test-${process.pid}`;
const nodes = ['001', '002', '003'].map((number) => `${name}-${number}`);

let before: unknown;

beforeAll(async () => {
  buildNodeImage();
  buildSerfImage();
  const built = await cli('image', 'build', `-base=${nodeImage}`);
  expect(built.code, built.stderr).toBe(0);
  before = everything();
});

afterEach(async () => {
  await killAll();
  // Don't wait for a graceful leave.
  await cli('cluster', 'down', name, '-yes', '-timeout=0s');
  expect(everything()).toEqual(before);
});

afterAll(() => {
  docker('image', 'rm', '-f', nodeImage, serfImage, 'greeter');
});

test('a tserf cluster starts, is repaired by a second run, and accepts a Serf agent', async () => {
  const first = await cli('cluster', 'up', name);
  expect(first.code, first.stderr).toBe(0);
  expect(first.stdout.match(/running/g)).toHaveLength(3);
  docker('kill', `${name}-002`);

  const second = await cli('cluster', 'up', name);

  expect(second.code, second.stderr).toBe(0);
  expect(second.stderr).toMatch(/^start test-\d+-002 .*\njoin .*\n$/);
  expect((await cli('cluster', 'up', name)).stderr).toMatch(/^join .*\n\S+ is unchanged\.\n$/);
  const flags = ['-d', `--network=tserf-${name}`, '--stop-signal=SIGINT'];
  const serf = docker('run', ...flags, serfImage, 'agent', '-node=guest', `-join=${name}-001`);
  const all = ['guest', ...nodes].map((node) => `${node} alive`);
  await eventually(() => {
    for (const agent of [serf, ...nodes]) expect(membersOf(agent).sort()).toEqual(all);
  }, generous);
  docker('stop', serf);
  await eventually(() => expect(membersOf(`${name}-003`)).toContain('guest left'), generous);
  docker('rm', serf);
});

test("tserf's image runs without root, reaps orphans, and leaves on stop", async () => {
  await cli('cluster', 'up', name);
  const [one = '', two = ''] = nodes;

  expect(inside(one, 'id -u')).toBe('1000');
  expect(inside(one, 'touch /opt/x || echo refused')).toBe('refused');
  inside(one, '(sleep 0.1 &)');
  await eventually(() => expect(inside(one, 'ps -o stat,comm')).not.toMatch(/sleep/), generous);
  // Don't wait for the health status here. The test "docs/guides/docker.md works as printed" covers
  // that.
  const { code, stdout } = await cli('cluster', 'status', name);
  expect(stdout.match(/ 2 of 2$/gm)).toHaveLength(3);
  expect(code).toBe(0);
  docker('stop', two);
  expect(docker('inspect', '-f', '{{.State.ExitCode}}', two)).toBe('0');
  expect(membersOf(one)).toContain(`${two} left`);
  expect((await cli('cluster', 'status', name)).code).toBe(1);
});

test("an image without an init process gets Docker's, which reaps orphans", async () => {
  await cli('cluster', 'up', name, serfImage, '-n=1');
  const [one = ''] = nodes;

  inside(one, '(sleep 0.1 &)');

  await eventually(() => expect(inside(one, 'ps -o stat,comm')).not.toMatch(/sleep/), generous);
});

test('a second run completes the work of a killed one', { tags: ['nightly'] }, async () => {
  const killed = start('cluster', 'up', name, serfImage);
  await killed.printed(/^create/m);
  await killed.kill();

  const { code, stderr } = await cli('cluster', 'up', name, serfImage);

  expect(code, stderr).toBe(0);
  for (const node of nodes) {
    expect(membersOf(node).sort()).toEqual(nodes.map((each) => `${each} alive`));
  }
});

test('a lost engine is reported, and a second run completes the cluster', {
  tags: ['nightly'],
}, async () => {
  const gateway = await startGateway();
  const up = start('cluster', 'up', name, serfImage, `-host=tcp://127.0.0.1:${gateway.port}`);
  await up.printed(/^create/m);
  gateway.close();

  expect(await up.exited).toBe(3);
  expect(up.stderr).toMatch(/^Error: cannot reach the Docker Engine/m);
  const { code, stderr } = await cli('cluster', 'up', name, serfImage);
  expect(code, stderr).toBe(0);
});

test('commands, archives and logs pass through the connection of the docker CLI', async () => {
  const gateway = await startGateway();
  onTestFinished(gateway.close);
  const host = `-host=tcp://127.0.0.1:${gateway.port}`;

  const up = await cli('cluster', 'up', name, '-n=2', '-encrypt', host);
  expect(up.code, up.stderr).toBe(0);
  const chaos = await cli('cluster', 'chaos', name, 'kill', `${name}-002`, '-keep', host);

  expect(chaos.stdout, chaos.stderr).toContain(`${name}-001 sees ${name}-002 failed`);
});

test('an interrupted run removes what it has created', async () => {
  const interrupted = start('cluster', 'up', name, serfImage);
  await interrupted.printed(/^start/m);
  interrupted.signal('SIGINT');

  expect(await interrupted.exited).toBe(130);
  expect(everything()).toEqual(before);
});

test.each([
  [
    'an agent that ends at once, with its last words',
    [serfImage, '-agent-arg=-config-file=/nosuch'],
    { code: 1, text: /agent in \S+ exited with code 1:\n.*\/nosuch/ },
  ],
  [
    'an image that is no agent',
    [nodeImage],
    { code: 1, text: /the image has no executable "agent"/ },
  ],
  [
    'a subnet without room for all nodes',
    [serfImage, '-subnet=172.31.250.0/30'],
    { code: 5, text: /too small: it has room for 1 of 3 nodes/ },
  ],
  [
    'a subnet that another network has',
    [serfImage, '-subnet=172.17.0.0/24'],
    { code: 5, text: /bridge overlaps 172\.17\.0\.0\/24/ },
  ],
  ['a missing image', ['tserf-test/nosuch'], { code: 4, text: /no image "tserf-test\/nosuch"/ }],
])('reports %s, and leaves nothing behind', async (_, args, { code, text }) => {
  const failed = await cli('cluster', 'up', name, ...args);

  expect(failed.stderr).toMatch(text);
  expect(failed.code).toBe(code);
  expect(everything()).toEqual(before);
});

test('a failed run reports what it cleaned up in its machine-readable output', async () => {
  const flags = ['-n=1', '-format=json', '-progress=json'];
  const { stdout, stderr } = await cli('cluster', 'up', name, nodeImage, ...flags);

  expect(JSON.parse(stdout)).toMatchObject({
    ok: false,
    rolled_back: [`${name}-001`, `tserf-${name}`],
    left: [],
  });
  const [first = ''] = stderr.split('\n');
  expect(JSON.parse(first)).toMatchObject({ name: 'network', subject: `tserf-${name}` });
});

test('the map and setup.db match the kernel, and show a restarted container', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-setup-'));
  const made = await cli('init', serfImage, '3', `-name=${name}`, `-dir=${dir}`);
  expect(made.code, made.stderr).toBe(0);

  const rows = JSON.parse((await cli('map', name, '-format=json')).stdout);
  const file = readFileSync(join(dir, 'setup.db'), 'utf8');
  const log = readFileSync(join(dir, 'setup.log'), 'utf8');

  expect(rows.map(({ node }: { node: string }) => node)).toEqual(nodes);
  const bridge = `br-${docker('network', 'inspect', '-f', '{{.Id}}', `tserf-${name}`).slice(0, 12)}`;
  for (const { node, container_id: id, address, veth } of rows) {
    const network = docker(
      'inspect',
      '-f',
      '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}',
      id,
    );
    expect([address, veth]).toEqual([network, vethOf(id)]);
    expect(basename(readlinkSync(`/sys/class/net/${veth}/master`))).toBe(bridge);
    expect(file).toMatch(new RegExp(`${id.slice(0, 12)} +${address} +${veth} +${node}$`, 'm'));
    expect(log).toContain(`Container ID: ${id}`);
  }
  expect(log).toMatch(/ ready +3\/3 alive on all, /);
  expectNoPlaceholders(file, log);

  const check = ['map', name, `-check=${join(dir, 'setup.db')}`];
  expect((await cli(...check)).code).toBe(0);
  docker('restart', `${name}-002`);
  const changed = await cli(...check);
  expect(changed.stdout).toMatch(/-002: veth is veth\w+, not veth\w+$/m);
  expect(changed.code).toBe(1);

  docker('kill', `${name}-002`);
  const stopped = JSON.parse((await cli('map', name, '-format=json')).stdout)[1];
  expect(stopped).toMatchObject({ node: `${name}-002`, address: null, veth: null });
  rmSync(dir, { recursive: true });
});

test("the map has a row for each of a container's networks, and shows whose network it shares", async () => {
  await cli('cluster', 'up', name, serfImage, '-n=1');
  const [one = ''] = nodes;
  const second = `${name}-second`;
  const guest = `${name}-guest`;
  docker('network', 'create', second);
  docker('network', 'connect', second, one);
  docker('run', '-d', `--name=${guest}`, `--network=container:${one}`, serfImage, 'keygen');

  const mapped = await cli('map', '-all', '-format=json');
  docker('rm', '-f', guest);
  docker('network', 'disconnect', second, one);
  docker('network', 'rm', second);

  const rows: Record<string, string>[] = JSON.parse(mapped.stdout);
  const [first, other] = rows.filter(({ node }) => node === one);
  expect([first?.['network'], other?.['network']].sort()).toEqual([second, `tserf-${name}`].sort());
  expect(first?.['veth']).toMatch(/^veth/);
  expect(other?.['veth']).toMatch(/^veth/);
  expect(first?.['veth']).not.toBe(other?.['veth']);
  expect(rows.find(({ node }) => node === guest)).toMatchObject({
    network: `container:${first?.['container_id']?.slice(0, 12)}`,
    address: null,
    veth: null,
  });
});

test('listen shows the gossip of a node', async () => {
  await cli('cluster', 'up', name, serfImage, '-n=2');
  const listener = start('listen', `${name}-001`, '-timeout=0');
  await listener.printed(/^Listening on veth/m);
  docker('exec', `${name}-002`, 'serf', 'event', 'deploy');

  await listener.printed(new RegExp(`ping ${name}-00[12] #`));
  await listener.printed(/ udp [\d.]+:7946 > [\d.]+:7946 .*event deploy/);
  listener.signal('SIGINT');
  expect(await listener.exited).toBe(0);

  const flags = ['-count=2', '-filter=udp port 7946', '-format=json'];
  const counted = await cli('listen', `${name}-001`, ...flags);
  const packets = counted.stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  expect(packets.map(({ protocol }) => protocol)).toEqual(['udp', 'udp']);
});

test('the audit reports the rule that admits containers from another network', async () => {
  await cli('cluster', 'up', name, serfImage, '-n=1');
  const network = docker('network', 'inspect', '-f', '{{.Id}}', `tserf-${name}`);
  const rule = ['DOCKER-ISOLATION-STAGE-2', '-o', `br-${network.slice(0, 12)}`, '-j', 'DROP'];
  expect((await cli('firewall', 'audit')).stdout).not.toContain(name);
  expect((await cli('firewall', 'show')).stdout).toContain(rule.slice(1).join(' '));

  execFileSync('iptables', ['-D', ...rule]);
  const { code, stdout } = await cli('firewall', 'audit', '-fail-on=high');
  // Restore the rule, because Docker expects to remove it along with the network.
  execFileSync('iptables', ['-I', ...rule]);

  expect(stdout).toMatch(
    new RegExp(`^high +containers in bridge can reach those in tserf-${name} .*-i docker0`, 'm'),
  );
  expect(code).toBe(7);
});

test('if inter-container traffic is blocked, agents form no cluster, and the audit explains why', async () => {
  const network = `${name}-quiet`;
  const agents = [`${name}-one`, `${name}-two`];
  docker('network', 'create', '-o', 'com.docker.network.bridge.enable_icc=false', network);
  for (const agent of agents) {
    const other = agents.find((each) => each !== agent);
    const flags = [`-node=${agent}`, `-retry-join=${other}`, '-profile=local'];
    const container = [`--name=${agent}`, `--network=${network}`, serfImage];
    docker('run', '-d', ...container, 'agent', ...flags);
  }

  await eventually(() => expect(docker('logs', agents[1] ?? '')).toMatch(/i\/o timeout/), generous);
  const members = agents.map(membersOf);
  const { stdout } = await cli('firewall', 'audit');
  docker('rm', '-f', ...agents);
  docker('network', 'rm', network);

  expect(members).toEqual(agents.map((agent) => [`${agent} alive`]));
  expect(stdout).toMatch(new RegExp(`^low +${network}: .* because icc is off`, 'm'));
});

test('a cluster grows, shrinks and heals, with encryption', async () => {
  // Serf accepts a healed node's new address only after forgetting the old one, and this profile
  // speeds that up.
  await cli('cluster', 'up', name, serfImage, '-n=2', '-encrypt', '-agent-arg=-profile=local');
  const [one = ''] = nodes;

  await cli('cluster', 'scale', name, '-n=4');
  expect(membersOf(one).filter((member) => member.endsWith(' alive'))).toHaveLength(4);
  await cli('cluster', 'scale', name, '-n=3');
  expect(membersOf(one)).toContain(`${name}-004 left`);
  const keys = docker('exec', one, 'serf', 'keys', '-list');
  const [key = ''] = /[\w+/]{43}=/.exec(keys) ?? [];
  expect(key, keys).not.toBe('');
  expect(docker('inspect', one)).not.toContain(key);

  docker('kill', one);
  docker('rm', '-f', `${name}-002`);
  const healed = await cli('cluster', 'heal', name);
  expect(healed.code, healed.stderr).toBe(0);
  expect(membersOf(one).filter((member) => member.endsWith(' alive'))).toHaveLength(3);

  docker('rm', '-f', `${name}-003`);
  await cli('cluster', 'heal', name);
  expect(membersOf(one)).toContain(`${name}-003 alive`);

  docker('kill', `${name}-003`);
  await cli('cluster', 'scale', name, '-n=2');
  expect(membersOf(one)).toContain(`${name}-003 left`);
});

test('external agents discover the containers by label', async () => {
  await cli('cluster', 'up', name, serfImage, '-n=2');

  const address = `provider=docker label=tserf.cluster=${name}`;
  const found = await run(tserf.command, [...tserf.before, 'aws', 'peers', address]);

  const format = '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}';
  const addresses = nodes.slice(0, 2).map((node) => docker('inspect', '-f', format, node));
  expect(found.stdout.trim().split('\n')).toEqual(addresses.sort());
});

const readings: readonly Reading[] = [
  {
    page: 'docs/guides/docker.md',
    mayFail: { 'docker kill lab-002': 'the status of an incomplete cluster is an exit code' },
    skip: Object.fromEntries(
      [
        'map lab',
        'NETWORK    ADDRESS',
        'netem',
        'listen lab-001 -count',
        'ack #',
        'listen -network',
        'MESSAGE',
        'chaos lab cut',
        'export TSERF_RPC_AUTH',
        'PUBLISHED',
        'tserf members -rpc-addr',
        'firewall audit',
        'INPUT rules',
        'npm install @acme',
      ].map((words) => [words, 'the page is played in a network of its own; tested elsewhere']),
    ),
  },
];

// The tests above cover the same commands.
test.each(readings)('$page works as printed', { tags: ['nightly'] }, async (reading) => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-page-'));
  try {
    await play(reading, dir);
  } finally {
    // The page's own commands remove these, but not if the test fails first.
    await run('docker', ['rm', '-f', '--volumes', 'guest']);
    await run('docker', ['network', 'rm', 'quiet']);
    for (const cluster of ['lab', 'greeters']) await cli('cluster', 'down', cluster, '-yes');
    rmSync(dir, { recursive: true, force: true });
  }
});

/** Starts a proxy to the engine that the test can shut down. */
async function startGateway() {
  const sockets = new Set<Socket>();
  const server = createServer((client) => {
    const engine = connect('/var/run/docker.sock');
    for (const socket of [client, engine]) sockets.add(socket.on('error', () => {}));
    client.pipe(engine).pipe(client);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  const close = () => {
    server.close();
    for (const socket of sockets) socket.destroy();
  };
  return { port, close };
}

/** Finds the host end of a container's veth pair by running `ip` on both sides. */
function vethOf(container: string): string | undefined {
  const pid = docker('inspect', '-f', '{{.State.Pid}}', container);
  const links = (...args: readonly string[]) => {
    const [command = '', ...rest] = [...args, 'ip', '-j', 'link'];
    return JSON.parse(execFileSync(command, rest, { encoding: 'utf8' }));
  };
  const inner = links('nsenter', '-t', pid, '-n').find(
    ({ ifname }: { ifname: string }) => ifname === 'eth0',
  );
  return links().find(({ ifindex }: { ifindex: number }) => ifindex === inner.link_index)?.ifname;
}

/** Lists everything that a cluster could leave behind. */
function everything() {
  // The servers of other test files come and go meanwhile.
  const list = (...command: string[]) =>
    docker(...command, '--format={{.ID}} {{.Labels}}')
      .split('\n')
      .filter((line) => line !== '' && !line.includes(runLabel))
      .map((line) => line.split(' ')[0]);
  return {
    containers: list('ps', '--all'),
    networks: list('network', 'ls'),
    volumes: docker('volume', 'ls', '-q'),
    files: readdirSync(tmpdir()).filter((file) => file.startsWith('tserf-image-')),
  };
}
