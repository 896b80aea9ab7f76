// @module-tag ci
// @module-tag serial
// @module-tag needs/docker
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  onTestFinished,
  test,
  vi,
} from 'vitest';
import { tserf } from '../harness/agents.ts';
import { docker } from '../harness/docker.ts';
import { buildNodeImage, buildSerfImage, nodeImage, serfImage } from '../harness/docker-images.ts';
import { eventually } from '../harness/eventually.ts';
import { expectNoPlaceholders } from '../harness/placeholders.ts';
import { killAll, run } from '../harness/processes.ts';
import { thisClone } from '../harness/released.ts';
import { cli, start } from './cli.ts';

/** The name is unique, because other clusters may share this engine. */
const name = `clusters-${process.pid}`;
const [one = '', two = '', three = ''] = ['001', '002', '003'].map((number) => `${name}-${number}`);
/** A network that tserf has not created. */
const ownNetwork = `${name}-network`;
/** Speeds up failure detection. */
const fast = '-agent-arg=-profile=local';

let dir: string;

beforeAll(async () => {
  buildNodeImage();
  buildSerfImage();
  const built = await cli('image', 'build', `-base=${nodeImage}`);
  expect(built.code, built.stderr).toBe(0);
});

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-clusters-'));
});

afterEach(async () => {
  await killAll();
  // Don't wait for a graceful leave.
  await cli('cluster', 'down', name, '-yes', '-timeout=0s');
  const network = docker('network', 'ls', '-q', `--filter=name=${ownNetwork}`);
  if (network !== '') docker('network', 'rm', network);
  rmSync(dir, { recursive: true });
  expect(docker('ps', '-aq', `--filter=label=tserf.cluster=${name}`)).toBe('');
});

afterAll(() => {
  docker('image', 'rm', '-f', nodeImage, serfImage);
});

test('clusters of ten and twenty nodes form', { tags: ['nightly'] }, async () => {
  const ten = await succeed('cluster', 'up', name, '-n=10', '-timeout=3m');
  const twenty = await succeed('cluster', 'scale', name, '-n=20', '-timeout=3m');

  expect(ten.match(/ running /g)).toHaveLength(10);
  expect(twenty.match(/ running /g)).toHaveLength(20);
  expect((await succeed('cluster', 'status', name)).match(/ 19 of 19$/gm)).toHaveLength(20);
});

describe('up', () => {
  test('a dry run changes nothing, and changed settings require -recreate', async () => {
    const planned = await succeed('cluster', 'up', name, serfImage, '-n=1', '-dry-run');
    const create = `create ${one} from ${serfImage}: agent -node=${one} -retry-interval=1s`;
    expect(planned).toBe(`network tserf-${name}\n${create}\nstart ${one}\njoin ${name}\n`);
    expect((await cli('cluster', 'status', name)).code).toBe(4);

    await succeed('cluster', 'up', name, serfImage, '-n=1', `-dir=${dir}`);
    const before = docker('inspect', '-f', '{{.Id}}', one);
    expect(readFileSync(join(dir, 'setup.db'), 'utf8')).toContain(before.slice(0, 12));

    const other = ['cluster', 'up', name, serfImage, '-n=1', '-memory=100'];
    expect((await cli(...other)).code).toBe(5);
    expect(docker('inspect', '-f', '{{.Id}}', one)).toBe(before);
    await succeed(...other, '-recreate');
    expect(docker('inspect', '-f', '{{.Id}} {{.HostConfig.Memory}}', one)).toMatch(
      new RegExp(`^(?!${before})\\w+ ${100 * 2 ** 20}$`),
    );
  });

  test('published RPC accepts clients with the token, and commands inside the container', async () => {
    const token = { TSERF_RPC_AUTH: 'open sesame' };
    const prefix = `web-${process.pid}`;
    const publish = ['-publish=rpc', '-publish=gossip'];
    const flags = ['-n=2', ...publish, `-node-prefix=${prefix}`, '-seeds=1', '-format=json'];
    const made = await run(
      tserf.command,
      [...tserf.before, 'docker', 'cluster', 'up', name, ...flags],
      token,
    );
    expect(made.code, made.stderr).toBe(0);
    const { nodes, steps } = JSON.parse(made.stdout);
    // The steps are the network, the volume, two for each node, and the join.
    expect(steps.at(-1)).toMatchObject({ name: 'join', subject: name, index: 7, total: 7 });
    const published: { address: string; port: number; protocol: string }[] = nodes[0].published;
    expect(published.map(({ port, protocol }) => `${port}/${protocol}`).sort()).toEqual([
      '7373/tcp',
      '7946/tcp',
      '7946/udp',
    ]);
    for (const each of published) expect(each.address).toMatch(/^127\.0\.0\.1:\d+$/);
    const address = published.find(({ port }) => port === 7373)?.address;

    const members = [...tserf.before, 'members', `-rpc-addr=${address}`];
    const allowed = await run(tserf.command, members, token);
    const refused = await run(tserf.command, members, { TSERF_RPC_AUTH: 'guess' });

    expect(allowed.stdout.match(/^web-\d+-00[12] .* alive/gm)).toHaveLength(2);
    expect(refused.code).toBe(1);
    expect(docker('exec', `${prefix}-001`, 'tserf', 'members')).toContain(`${prefix}-002`);
    expect(docker('inspect', `${prefix}-001`)).not.toContain(token.TSERF_RPC_AUTH);
  });

  test('uses an existing network, unless it isolates its containers', async () => {
    const up = ['cluster', 'up', name, serfImage, '-n=2', `-network=${ownNetwork}`];
    expect((await cli(...up)).code).toBe(4);

    docker('network', 'create', '-o', 'com.docker.network.bridge.enable_icc=false', ownNetwork);
    const refused = await cli(...up);
    expect(refused.stderr).toContain('icc is off');
    expect(refused.code).toBe(5);

    docker('network', 'rm', ownNetwork);
    // This subnet has room for only one container.
    docker('network', 'create', '--subnet=172.31.251.0/30', ownNetwork);
    const full = await cli(...up);
    expect(full.stderr).toMatch(/^Error: the subnet has no free addresses left$/m);
    expect(full.code).toBe(5);
    expect(docker('ps', '-aq', `--filter=label=tserf.cluster=${name}`)).toBe('');

    docker('network', 'rm', ownNetwork);
    docker('network', 'create', ownNetwork);
    await succeed(...up);
    await succeed('cluster', 'down', name, '-yes');
    expect(docker('network', 'ls', '-q', `--filter=name=${ownNetwork}`)).not.toBe('');
  });
});

describe('agents with handlers', () => {
  const image = `tserf-test/${name}`;
  const config = '-agent-arg=-config-file=/etc/tserf.yaml';
  const handlers = 'handlers: [{ name: hello, script: "echo hello", on: user }]';

  function buildImage(settings: string): void {
    writeFileSync(join(dir, 'agent.yaml'), settings);
    const from = `FROM tserf:${thisClone.version}`;
    writeFileSync(join(dir, 'Dockerfile'), `${from}\nCOPY agent.yaml /etc/tserf.yaml\n`);
    const id = docker('build', '-q', dir, '-t', image);
    onTestFinished(() => void docker('image', 'rm', '-f', id));
  }

  test('get a key, which stays out of sight, and the cluster keeps it', async () => {
    buildImage(handlers);
    const up = ['cluster', 'up', name, image, config];
    expect(await succeed(...up, '-n=1', '-dry-run')).toContain(`volume tserf-${name}`);

    const { code, stderr } = await cli(...up, '-n=1');
    await succeed(...up, '-n=2');

    expect(code, stderr).toBe(0);
    expect(stderr).toContain(`-v tserf-${name}:/run/tserf-secrets:ro`);
    const keys = docker('exec', two, 'tserf', 'keys', '-list');
    const [key = ''] = /[\w+/]{43}=(?=.*2\/2)/.exec(keys) ?? [];
    expect(key, keys).not.toBe('');
    expect(stderr + docker('inspect', one)).not.toContain(key);
    expect(docker('ps', '-aq', `--filter=ancestor=${image}`).split('\n')).toHaveLength(2);
    const capture = await succeed('listen', one, '-count=4', '-stats');
    expect(capture).toMatch(/^(ping|ack) /m);
  });

  test("don't join a cluster that needed no key when it was created", async () => {
    buildImage('tags: { role: web }');
    await succeed('cluster', 'up', name, image, config, '-n=1');
    buildImage(handlers);

    const { code, stderr } = await cli('cluster', 'scale', name, '-n=2');

    expect(stderr).toMatch(/needs a gossip key.*-encrypt -recreate/s);
    expect(code).toBe(1);
  });
});

test("a cluster keeps an earlier version's default image", async () => {
  const earlier = `tserf:0.0.${process.pid}`;
  docker('tag', serfImage, earlier);
  onTestFinished(() => void docker('image', 'rm', earlier));
  await succeed('cluster', 'up', name, earlier, '-n=1');

  const { code, stderr } = await cli('cluster', 'up', name, '-n=2');

  expect(code, stderr).toBe(0);
  expect(stderr).toContain(`keeps the image ${earlier}`);
});

test('heal brings back a node whose address another container has taken', async () => {
  await succeed('cluster', 'up', name, serfImage, fast);
  const addressOf = (container: string) =>
    docker('inspect', '-f', '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}', container);
  const before = addressOf(two);
  const guest = `${name}-guest`;
  docker(
    'create',
    `--name=${guest}`,
    `--network=tserf-${name}`,
    '--entrypoint=sleep',
    serfImage,
    '600',
  );
  try {
    docker('kill', two);
    docker('start', guest);

    await succeed('cluster', 'heal', name);

    expect(addressOf(two)).not.toBe(before);
    const alive = new RegExp(`^${two} +${addressOf(two)}:7946 +alive`, 'm');
    for (const node of [one, two, three]) {
      expect(docker('exec', node, 'serf', 'members')).toMatch(alive);
    }
  } finally {
    docker('rm', '-f', guest);
  }
});

describe('chaos', () => {
  test('a killed node is marked failed by all others, recovers, and setup.db lists its new interface', async () => {
    await succeed('cluster', 'up', name, `-dir=${dir}`);
    const file = join(dir, 'setup.db');
    const before = readFileSync(file, 'utf8');

    const chaos = [...tserf.before, 'docker', 'cluster', 'chaos', name, 'kill', two];
    const { code, stdout, stderr } = await run('env', ['-C', dir, tserf.command, ...chaos]);
    expectNoPlaceholders(stdout, stderr);

    expect(code, stderr).toBe(0);
    for (const observer of [one, three]) {
      expect(stdout).toMatch(new RegExp(`^ +[\\d.]+ s {2}${observer} sees ${two} failed$`, 'm'));
      expect(stdout).toMatch(new RegExp(`^ +[\\d.]+ s {2}${observer} sees ${two} alive$`, 'm'));
    }
    expect(stdout).toMatch(/^All other nodes detected the failure after [\d.]+ s\.$/m);
    expect(stdout).toMatch(/^All agents see each other again, [\d.]+ s after the repair began\.$/m);
    expect(stderr).toContain('Updated setup.db.');
    expect(readFileSync(file, 'utf8')).not.toBe(before);
    await succeed('map', name, `-check=${file}`);
  });

  test('a partitioned node is marked failed by the others, and recovers', async () => {
    await succeed('cluster', 'up', name, serfImage, fast);

    const result = JSON.parse(
      await succeed('cluster', 'chaos', name, 'cut', three, '-format=json', '-for=1m'),
    );

    expect(result.detected_ms).toBeGreaterThan(500);
    expect(result.recovered_ms).toBeGreaterThan(0);
    const failures = result.sightings
      .filter(({ status }: { status: string }) => status === 'failed')
      .map(({ observer, member }: Record<string, string>) => `${observer} misses ${member}`);
    expect(failures).toEqual(
      expect.arrayContaining([`${one} misses ${three}`, `${two} misses ${three}`]),
    );
  });

  test('a paused node stays paused with -keep, until heal', { tags: ['nightly'] }, async () => {
    await succeed('cluster', 'up', name, serfImage, fast);
    await succeed('cluster', 'chaos', name, 'pause', one, '-keep');
    const status = await cli('cluster', 'status', name);

    const healed = await succeed('cluster', 'chaos', name, 'heal');

    expect(status.stdout).toMatch(new RegExp(`^${one} +paused .* 0 of 2$`, 'm'));
    expect(status.code).toBe(1);
    expect(healed).toContain(`${two} sees ${one} alive`);
  });

  test('a lossy node drops some packets in both directions until heal', async () => {
    await succeed('cluster', 'up', name, serfImage, '-n=2');
    await succeed('cluster', 'chaos', name, 'lossy', one, '-loss=25', '-for=1s', '-keep');
    const lossy = [one, two].map(rulesOf);
    await succeed('cluster', 'heal', name);

    for (const rules of lossy) {
      expect(rules).toMatch(/^-A INPUT -s [\d.]+\/32 .*--probability 0\.25\d* -j DROP$/m);
    }
    expect([one, two].map(rulesOf).join()).not.toContain('-A');
  });

  test('a user who cannot end a packet loss is told so, until the containers restart', async () => {
    await succeed('cluster', 'up', name, serfImage, '-n=2');
    await succeed('cluster', 'chaos', name, 'lossy', one, '-loss=1', '-for=1ms', '-keep');
    const user = vi.spyOn(process, 'getuid').mockReturnValue(1_000);
    onTestFinished(() => user.mockRestore());

    for (const args of [
      ['heal', name],
      ['heal', name, '-dry-run'],
      ['chaos', name, 'heal'],
      ['chaos', name, 'pause', one],
    ]) {
      const { code, stderr } = await cli('cluster', ...args);
      expect(stderr).toMatch(/still drops packets.*docker restart/s);
      expect(code).toBe(3);
    }

    docker('restart', one, two);
    await succeed('cluster', 'heal', name);
    expect([one, two].map(rulesOf).join()).not.toContain('-A');
    expect(docker('volume', 'ls', '-q', `--filter=name=${name}`)).toBe('');
  });

  test('an interrupted experiment restores the node', { tags: ['nightly'] }, async () => {
    await succeed('cluster', 'up', name, serfImage, '-n=2');
    const chaos = start('cluster', 'chaos', name, 'pause', one);
    await chaos.printed(/^pause /m);

    chaos.signal('SIGINT');

    expect(await chaos.exited).toBe(130);
    expect(docker('inspect', '-f', '{{.State.Status}}', one)).toBe('running');
  });
});

describe('when a connection to the engine breaks', () => {
  /** Forwards TCP to the engine. `isLost` picks the requests whose response is cut off. */
  async function forward(isLost: (request: string) => boolean = () => false) {
    const clients = new Set<Socket>();
    const server = createServer((client) => {
      const engine = connect('/var/run/docker.sock');
      clients.add(client);
      client.on('data', (bytes) => {
        if (isLost(String(bytes)))
          engine
            .unpipe(client)
            .once('data', () => client.destroy())
            .resume();
      });
      for (const side of [client, engine]) side.on('error', () => {});
      client.pipe(engine).pipe(client);
      client.on('close', () => engine.destroy());
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const cut = () => {
      for (const client of clients) client.destroy();
    };
    const stop = () => {
      server.close();
      cut();
    };
    onTestFinished(stop);
    return { host: `-host=tcp://127.0.0.1:${(server.address() as AddressInfo).port}`, cut, stop };
  }

  test('up also rolls back what it has created without hearing of it', async () => {
    const { host } = await forward((request) => request.includes(`/create?name=${one}`));

    const { code, stderr } = await cli('cluster', 'up', name, serfImage, '-n=2', host);

    expect(stderr).toMatch(new RegExp(`Rolled back: .*${one}`));
    expect(code).toBe(3);
  });

  test.each([
    ['cut', /lost the connection to the log of /, 'running'],
    ['stop', /the fault may still be in place/, 'paused'],
  ] as const)('chaos gives no result, and repairs if it can: %s', async (end, message, state) => {
    await succeed('cluster', 'up', name, serfImage, '-n=2');
    const forwarder = await forward();
    const chaos = start('cluster', 'chaos', name, 'pause', one, forwarder.host);
    await chaos.printed(/^pause /m);

    forwarder[end]();

    expect(await chaos.exited).toBe(3);
    await chaos.printed(message);
    expect(docker('inspect', '-f', '{{.State.Status}}', one), chaos.stderr).toBe(state);
  });

  test('chaos warns of a fault that the engine has not confirmed', async () => {
    await succeed('cluster', 'up', name, serfImage, '-n=2');
    const { host } = await forward((request) => request.includes('/kill'));

    const { code, stderr } = await cli('cluster', 'chaos', name, 'kill', one, host);

    expect(stderr).toContain(`may still be in place: run "tserf docker cluster heal ${name}"`);
    expect(code).toBe(3);
  });
});

describe('listen', () => {
  test('shows the decrypted traffic between two nodes, and saves it for other tools', async () => {
    const key = join(dir, 'key');
    writeFileSync(key, 'T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s=\n');
    const up = ['cluster', 'up', name, serfImage, `-encrypt-key-file=${key}`, '-format=json'];
    const { nodes } = JSON.parse(await succeed(...up));
    const addresses = nodes.slice(0, 2).map(({ address }: { address: string }) => address);
    const file = join(dir, 'gossip.pcap');

    const flags = ['-between', '-filter=udp', '-count=6', `-w=${file}`, '-format=json'];
    const packets = (await succeed('listen', one, two, ...flags)).trim().split('\n').map(readJson);

    expect(packets).toHaveLength(6);
    for (const { from, to, gossip } of packets) {
      const ends = [from, to].map((end: string) => end.split(':')[0]);
      expect(ends.sort()).toEqual([...addresses].sort());
      expect(gossip[0].type).not.toBe('unreadable');
    }
    const read = execFileSync('tcpdump', ['-n', '-r', file], { encoding: 'utf8', stdio: 'pipe' });
    expect(read.trim().split('\n')).toHaveLength(6);
  });

  test('counts the messages of a whole network', async () => {
    await succeed('cluster', 'up', name, serfImage);

    const counted = await succeed('listen', `-network=tserf-${name}`, '-stats', '-timeout=4s');

    expect(counted).toMatch(/^MESSAGE +COUNT\n/);
    expect(counted).toMatch(/^ping +\d+$/m);
    expect(counted).toMatch(/^ack +\d+$/m);
  });

  test("the same ping is seen on its target's interface and on the bridge", async () => {
    await succeed('cluster', 'up', name, serfImage, '-n=2');
    const flags = ['-filter=icmp', '-count=2', '-format=json'];
    const places = [[one], [`-network=tserf-${name}`]];
    const listeners = places.map((place) => start('listen', ...place, ...flags));
    for (const listener of listeners) await listener.printed(/^Listening on /m);

    await succeed('ping', two, one, '-count=1');

    for (const listener of listeners) expect(await listener.exited).toBe(0);
    const [atTarget, atBridge] = listeners.map(({ stdout }) =>
      stdout
        .trim()
        .split('\n')
        .map(readJson)
        .map(({ protocol, from, to }) => ({ protocol, from, to })),
    );
    expect(atTarget).toHaveLength(2);
    expect(atTarget?.[0]).toMatchObject({ protocol: 'icmp', from: atTarget?.[1]?.to });
    expect(atBridge).toEqual(atTarget);
  });

  test('pipes packets to another process', async () => {
    await succeed('cluster', 'up', name, serfImage, '-n=2');
    const listen = [...tserf.before, 'docker', 'listen', one, '-count=3', '-w=-'];

    const script = '"$0" "$@" | tcpdump -n -r -';
    const { code, stdout } = await run('sh', ['-c', script, tserf.command, ...listen]);

    expect(code).toBe(0);
    expect(stdout.trim().split('\n')).toHaveLength(3);
  });

  test('exits when the container stops', async () => {
    await succeed('cluster', 'up', name, serfImage, '-n=2');
    const listener = start('listen', one, '-timeout=0');
    await listener.printed(/^Listening on veth/m);

    docker('kill', one);

    expect(await listener.exited).toBe(0);
  });
});

test('status -watch counts the packets of each interface', async () => {
  await succeed('cluster', 'up', name, serfImage, '-n=2');
  const watch = start('cluster', 'status', name, '-watch', '-format=json');

  const looks = await eventually(
    () => {
      const lines = watch.stdout.split('\n').slice(0, -1).map(readJson);
      expect(lines.length).toBeGreaterThan(2);
      return lines;
    },
    { withinMs: 60_000 },
  );
  watch.signal('SIGINT');

  expect(await watch.exited).toBe(0);
  const sent = looks.map(({ nodes }) => nodes[0].traffic.sent_packets);
  expect(sent.at(-1)).toBeGreaterThan(sent[0]);
  expect(looks[0].nodes[0].veth).toMatch(/^veth/);
});

/** Runs `tserf docker` and returns its output. */
async function succeed(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await cli(...args);
  expect(code, stderr).toBe(0);
  return stdout;
}

const readJson = (line: string) => JSON.parse(line);

/** Returns the firewall rules in a container's network namespace. */
function rulesOf(container: string): string {
  const pid = docker('inspect', '-f', '{{.State.Pid}}', container);
  const command = ['-t', pid, '-n', 'iptables-save', '-t', 'filter'];
  return execFileSync('nsenter', command, { encoding: 'utf8', stdio: 'pipe' });
}
