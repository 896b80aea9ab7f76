import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { hostname, tmpdir } from 'node:os';
import { join } from 'node:path';
import { invokeCommand, nonSnakeCaseKeys, recordIo } from '@tserf/command/testing';
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { command as docker } from '../../src/commands/index.js';
import { withoutCli } from '../support/fake-engine.js';

const servers: ReturnType<typeof createServer>[] = [];
afterEach(() => {
  for (const server of servers.splice(0)) server.close();
});

const id = '7093858e60e4'.padEnd(64, '0');
const networks = { Networks: { 'tserf-lab': { IPAddress: '172.18.0.2' } } };

const labels = { 'tserf.cluster': 'lab', 'tserf.settings': '{"image":"serf"}' };
const twoNodes = [1, 2].map((index) => ({
  Id: `${index}`.repeat(64),
  State: 'running',
  Ports: [],
  Labels: { ...labels, 'tserf.index': `${index}` },
  NetworkSettings: networks,
}));

/** A fake engine with one cluster container. It only serves read requests. */
async function fakeEngine(
  more: Readonly<Record<string, unknown>> = {},
  socket?: string,
): Promise<string> {
  const answers: Readonly<Record<string, unknown>> = {
    '/version': { Version: '28.0.1', ApiVersion: '1.48' },
    '/networks': [],
    '/volumes': { Volumes: [] },
    '/images/serf/json': { Id: 'sha256:1', Config: { Entrypoint: ['serf'] } },
    [`/containers/${id}/json`]: {
      Id: id,
      Name: '/lab-001',
      Path: 'serf',
      Args: ['agent'],
      State: { Running: true, Pid: 0 },
      Config: { Env: null },
      HostConfig: {},
      NetworkSettings: networks,
    },
    '/containers/json': [
      {
        Id: id,
        Names: ['/lab-001'],
        Image: 'serf',
        State: 'running',
        Status: 'Up 2 minutes',
        Ports: [{ IP: '127.0.0.1', PrivatePort: 80, PublicPort: 8080, Type: 'tcp' }],
        Labels: {
          'tserf.cluster': 'lab',
          'tserf.index': '1',
          'tserf.run': 'f00d',
          'tserf.settings': '{"image":"serf"}',
        },
        NetworkSettings: networks,
      },
    ],
    ...more,
  };
  const server = createServer((request, response) => {
    const answer = answers[request.url?.split('?')[0] ?? ''];
    response.statusCode = answer === undefined || request.method !== 'GET' ? 500 : 200;
    response.setHeader('content-type', 'application/json').end(JSON.stringify(answer ?? {}));
  });
  servers.push(server);
  await once(
    server.listen(socket ? { path: socket } : { host: '127.0.0.1', port: 0 }),
    'listening',
  );
  return socket ? `unix://${socket}` : `tcp://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test('lists clusters', async () => {
  const env = { ...withoutCli, DOCKER_HOST: await fakeEngine() };

  expect(await invokeCommand(docker, ['cluster', 'ls'], { env })).toEqual({
    code: 0,
    stdout: 'CLUSTER  RUNNING  IMAGE  NETWORK\nlab      1 of 1   serf   -\n',
    stderr: '',
  });
});

test.each(['cluster ls', 'cluster status lab', 'doctor', 'map', 'network ls'])(
  '%s -format=json prints keys in snake_case',
  async (line) => {
    const env = { ...withoutCli, DOCKER_HOST: await fakeEngine() };

    const { stdout } = await invokeCommand(docker, [...line.split(' '), '-format=json'], { env });

    expect(JSON.parse(stdout)).not.toHaveProperty('error');
    expect(nonSnakeCaseKeys(JSON.parse(stdout))).toEqual([]);
  },
);

test('lists networks', async () => {
  const network = {
    Id: 'c0ffee'.padEnd(64, '0'),
    Name: 'quiet',
    Driver: 'bridge',
    Internal: false,
    IPAM: { Config: [{ Subnet: '172.30.0.0/24' }] },
    Options: { 'com.docker.network.bridge.enable_icc': 'false' },
  };
  const env = { ...withoutCli, DOCKER_HOST: await fakeEngine({ '/networks': [network] }) };

  expect((await invokeCommand(docker, ['network', 'ls'], { env })).stdout).toBe(`\
NETWORK  DRIVER  SUBNET         ICC  INTERFACE
quiet    bridge  172.30.0.0/24  off  br-c0ffee000000
`);
});

test('does not show the local firewall for a remote engine', async () => {
  // This machine has an interface with the same name.
  const network = {
    Id: 'c0ffee'.padEnd(64, '0'),
    Name: 'far',
    Driver: 'bridge',
    Options: { 'com.docker.network.bridge.name': 'lo' },
  };
  const env = { ...withoutCli, DOCKER_HOST: await fakeEngine({ '/networks': [network] }) };

  expect(await invokeCommand(docker, ['firewall', 'show'], { env })).toMatchObject({
    code: 3,
    stdout: '',
    stderr: expect.stringContaining('(DOCKER_HOST) is reached over the network'),
  });
});

test('prints what it would do, and changes nothing', async () => {
  const env = { ...withoutCli, DOCKER_HOST: await fakeEngine() };
  const up = ['cluster', 'up', 'lab', 'serf', '-n=2', '-dry-run'];
  const create =
    'create lab-002 from serf: agent -node=lab-002 -retry-join=lab-001 -retry-interval=1s';

  expect(await invokeCommand(docker, up, { env })).toEqual({
    code: 0,
    stdout: `network tserf-lab\n${create}\nstart lab-002\njoin lab\n`,
    stderr: '',
  });
  expect(
    (await invokeCommand(docker, ['init', 'serf', '2', '-name=lab', '-dry-run'], { env })).stdout,
  ).toBe(`network tserf-lab\n${create}\nstart lab-002\njoin lab\n`);
  expect(
    (await invokeCommand(docker, ['cluster', 'down', 'lab', '-dry-run'], { env })).stdout,
  ).toBe('stop lab-001\nremove lab-001\n');
  const recreated = JSON.parse(
    (await invokeCommand(docker, [...up, '-recreate', '-format=json'], { env })).stdout,
  );
  expect(recreated[1]).toEqual({ name: 'remove', subject: 'lab-001', parameters: null });
  expect(recreated[3]).toMatchObject({
    name: 'create',
    subject: 'lab-001',
    parameters: { Image: 'serf', StopSignal: 'SIGINT' },
  });
});

test('chaos -dry-run lists the steps of a fault', async () => {
  const env = { ...withoutCli, DOCKER_HOST: await fakeEngine({ '/containers/json': twoNodes }) };
  const chaos = ['cluster', 'chaos', 'lab'];

  const killed = await invokeCommand(docker, [...chaos, 'kill', 'lab-002', '-dry-run'], { env });
  const cut = await invokeCommand(docker, [...chaos, 'cut', 'lab-002', '-keep', '-dry-run'], {
    env,
  });

  expect(killed.stdout).toBe('kill lab-002\nstart lab-002\njoin lab\n');
  expect(cut.stdout).toBe('cut lab-002\n');
});

test('rejects a second run with different settings, and lists the differences', async () => {
  const env = { ...withoutCli, DOCKER_HOST: await fakeEngine() };

  const { code, stderr } = await invokeCommand(
    docker,
    ['cluster', 'up', 'lab', 'serf', '-pids=9'],
    {
      env,
    },
  );

  expect(stderr).toContain(
    'Error: lab has different settings: pidsLimit: the default instead of 9\n',
  );
  expect(code).toBe(5);
});

test('does not write secrets to an unrelated volume', async () => {
  const volumes = { Volumes: [{ Name: 'tserf-new', Labels: null }] };
  const env = { ...withoutCli, DOCKER_HOST: await fakeEngine({ '/volumes': volumes }) };
  const up = ['cluster', 'up', 'new', 'serf', '-encrypt', '-dry-run'];

  expect(await invokeCommand(docker, up, { env })).toMatchObject({
    code: 5,
    stderr: expect.stringContaining('the volume tserf-new was not created by tserf'),
  });
});

test('published RPC needs a token', async () => {
  const env = { ...withoutCli, DOCKER_HOST: await fakeEngine() };

  const { code, stderr } = await invokeCommand(
    docker,
    ['cluster', 'up', 'lab', 'serf', '-publish=rpc'],
    {
      env,
    },
  );

  expect(stderr).toContain('$TSERF_RPC_AUTH');
  expect(code).toBe(2);
});

describe('without an engine', () => {
  const env = { ...withoutCli, DOCKER_HOST: 'unix:///nonexistent.sock' };
  const message =
    'cannot reach the Docker Engine at unix:///nonexistent.sock (DOCKER_HOST): connect ENOENT /nonexistent.sock';
  const hint = 'nothing listens there: start that engine, or select another one';

  test('reports the error with a remedy', async () => {
    expect(await invokeCommand(docker, ['cluster', 'ls'], { env })).toEqual({
      code: 3,
      stdout: '',
      stderr: `Error: ${message}\nWhat to do: ${hint}\n`,
    });
  });

  test('doctor still checks this machine', async () => {
    const { code, stdout } = await invokeCommand(docker, ['doctor'], { env });

    expect(code).toBe(1);
    expect(stdout).toContain(`problem  ${message}\n         What to do: ${hint}\n`);
    expect(stdout).toContain('problem  tcpdump is missing');
  });

  test('prints the error as JSON', async () => {
    const { code, stdout } = await invokeCommand(docker, ['map', '-format=json'], { env });

    expect(code).toBe(3);
    expect(JSON.parse(stdout)).toEqual({
      ok: false,
      error: { code: 'UNREACHABLE', message, hint },
      rolled_back: [],
      left: [],
    });
  });
});

test('map -check reports a missing file like other errors', async () => {
  const env = { ...withoutCli, DOCKER_HOST: await fakeEngine() };

  const check = ['map', '-check=/nonexistent/setup.db', '-format=json'];
  const { code, stdout } = await invokeCommand(docker, check, { env });

  expect(code).toBe(2);
  expect(JSON.parse(stdout).error.message).toContain('/nonexistent/setup.db');
});

test.each(['/version', '/containers/json'])(
  'Ctrl-C interrupts a command while the engine does not respond to %s',
  async (silent) => {
    const asked = vi.fn();
    const server = createServer(({ url }, response) => {
      if (url?.startsWith(silent)) return asked();
      response.end(JSON.stringify({ Version: '28.0.1', ApiVersion: '1.48' }));
    });
    servers.push(server);
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const { port } = server.address() as AddressInfo;
    const { io, signal, stderr } = recordIo({
      env: { ...withoutCli, DOCKER_HOST: `tcp://127.0.0.1:${port}` },
    });

    const listing = docker.run(['cluster', 'ls'], { io });
    await vi.waitFor(() => expect(asked).toHaveBeenCalled(), 5_000);
    signal('SIGINT');

    expect(await listing).toBe(130);
    expect(stderr()).toBe('Error: interrupted\n');
    server.closeAllConnections();
  },
);

test('status -watch shows the cluster until the user quits, even if its agents do not respond', async () => {
  const size = { columns: 120, rows: 10 };
  const { io, stdout, press } = recordIo({
    size,
    env: { ...withoutCli, DOCKER_HOST: await fakeEngine() },
  });

  const watching = docker.run(['cluster', 'status', 'lab', '-watch'], { io });
  await vi.waitFor(() => expect(stdout()).toMatch(/lab-001 +running .* 0 of 0/));
  press('q');

  expect(await watching).toBe(0);
});

test('removes a cluster only after confirmation', async () => {
  const env = { ...withoutCli, DOCKER_HOST: await fakeEngine() };

  const { code, stderr } = await invokeCommand(docker, ['cluster', 'down', 'lab'], { env });

  expect(code).toBe(2);
  expect(stderr).toBe(
    `Error: cannot ask for confirmation without a terminal: Remove the cluster "lab" (containers: 1) from ${env.DOCKER_HOST} (DOCKER_HOST)?\nWhat to do: Add -yes to confirm\n`,
  );
});

test.each([
  'cluster down lab -yes',
  'cluster up lab serf -recreate',
  'cluster scale lab -n=1',
  'cluster down lab -yes -progress=none',
  'cluster chaos lab kill lab-002',
])('%s names the engine first', async (line) => {
  const env = { ...withoutCli, DOCKER_HOST: await fakeEngine({ '/containers/json': twoNodes }) };

  const { stderr } = await invokeCommand(docker, line.split(' '), { env });

  expect(stderr.split('\n')[0]).toBe(
    `Using the Docker Engine at ${env.DOCKER_HOST} (DOCKER_HOST).`,
  );
});

test('with -progress=json, the engine is named as a step', async () => {
  const env = { ...withoutCli, DOCKER_HOST: await fakeEngine() };
  const down = ['cluster', 'down', 'lab', '-yes', '-progress=json'];

  const [first = ''] = (await invokeCommand(docker, down, { env })).stderr.split('\n');

  expect(JSON.parse(first)).toMatchObject({ subject: `${env.DOCKER_HOST} (DOCKER_HOST)` });
});

test('a missing cluster is reported with the engine that lacks it', async () => {
  const env = { ...withoutCli, DOCKER_HOST: await fakeEngine({ '/containers/json': [] }) };

  for (const line of ['cluster ls', 'cluster down lab', 'cluster status lab']) {
    const { stdout, stderr } = await invokeCommand(docker, line.split(' '), { env });
    expect(stdout + stderr).toContain(` on ${env.DOCKER_HOST} (DOCKER_HOST)`);
  }
});

describe('with an engine on another machine', () => {
  // Unlike 127.0.0.1, this isn't known as a loopback address, but it leads to the fake engine.
  const remote = async () => ({
    ...withoutCli,
    DOCKER_HOST: (await fakeEngine()).replace('127.0.0.1', '0.0.0.0'),
  });

  test('up warns that the published ports are not on this machine', async () => {
    const up = ['cluster', 'up', 'new', 'serf', '-publish=gossip'];

    const { stderr } = await invokeCommand(docker, up, { env: await remote() });

    expect(stderr).toMatch(/^Warning: .* loopback address of tcp:\S+ \(DOCKER_HOST\), not of this/);
  });

  test('init does not record the EC2 metadata of this machine', async () => {
    const init = ['init', 'serf', '1', '-ec2-metadata', '-dir=/nonexistent'];

    expect(await invokeCommand(docker, init, { env: await remote() })).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('cannot read the EC2 metadata of the remote Docker Engine'),
    });
  });
});

test.each([
  [{ Name: 'not-this-one' }, 'runs on the machine "not-this-one"'],
  [{ Name: hostname(), SecurityOptions: ['name=rootless'] }, 'is rootless'],
])('a local socket with %j does not make the network local', async (info, reason) => {
  const dir = mkdtempSync(join(tmpdir(), 'tserf-engine-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const socket = join(dir, 'docker.sock');
  const env = { ...withoutCli, DOCKER_HOST: await fakeEngine({ '/info': info }, socket) };

  for (const line of ['firewall show', 'firewall audit', 'listen -network=bridge', 'map']) {
    const { code, stderr } = await invokeCommand(docker, line.split(' '), { env });
    expect(stderr).toContain(`the Docker Engine at unix://${socket} (DOCKER_HOST) ${reason}`);
    expect(code).toBe(line === 'map' ? 0 : 3);
  }
});

test.each([
  [['cluster', 'up'], 'missing argument: name'],
  [['cluster', 'scale', 'lab'], 'missing option: -n'],
  [['init', 'serf', 'abc'], 'invalid number: "abc"'],
  [['ping', 'lab-001'], 'missing argument: to'],
  [['listen'], 'Expected a container, or -network.'],
  [['listen', 'lab-001', '-between'], '-between needs two containers.'],
  [['cluster', 'up', 'lab', '-pull=now'], 'invalid value "now" for flag -pull'],
  [['cluster', 'up', 'lab', '-publish=http'], 'Expected -publish with one of: gossip, rpc.'],
  [['cluster', 'up', 'lab', '-agent-arg=-encrypt=a2V5'], 'Any user of the engine can read'],
  [
    ['cluster', 'chaos', 'lab', 'burn'],
    'Expected a cluster and one of: pause, kill, cut, lossy, heal.',
  ],
  [['cluster', 'chaos', 'lab', 'kill'], 'Expected node names after "kill".'],
  [['cluster', 'chaos', 'lab', 'heal', 'lab-001'], '"heal" repairs all nodes.'],
])('%j prints a usage error', async (args, message) => {
  const { code, stdout, stderr } = await invokeCommand(docker, [...args]);

  expect(code).toBe(2);
  expect(stderr).toMatch(message);
  expect(stdout).toBe('');
});
