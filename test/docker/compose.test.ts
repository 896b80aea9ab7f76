// @module-tag nightly
// @module-tag needs/compose
// @module-tag needs/docker
// @module-tag needs/machines
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { eventually } from '../harness/eventually.ts';
import { Machine } from '../harness/machine.ts';
import { killAll } from '../harness/processes.ts';
import { Guide } from './guide.ts';

let dir: string;
let machine: Machine;
let guide: Guide;

beforeAll(async () => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-compose-'));
  machine = await Machine.start('laptop', dir);
  await machine.startDocker();
  guide = new Guide('examples/compose/README.md', machine);
  await guide.follow('Build the image');
});

afterAll(async () => {
  await machine?.stop();
  await killAll();
  rmSync(dir, { recursive: true });
});

const until = (script: string, pattern: RegExp) =>
  eventually(async () => expect(await machine.run(script)).toMatch(pattern), {
    withinMs: 60_000,
    everyMs: 500,
  });

test.concurrent('the guide works as printed', async () => {
  for (const section of guide.remaining) await guide.follow(section);

  expect(await machine.run('docker ps -aq -f label=com.docker.compose.project')).toBe('');
});

describe.concurrent('the image', () => {
  /** Starts a container, and waits until its health check passes. */
  async function start(name: string, args: string): Promise<void> {
    await machine.run(`docker run -d --name=${name} ${args}`);
    await until(`docker inspect -f {{.State.Health.Status}} ${name}`, /^healthy$/m);
  }

  function mounted(name: string, content: string): string {
    writeFileSync(join(dir, name), content, { mode: 0o644 });
    return `--volume=${join(dir, name)}:/etc/${name}:ro`;
  }

  test.each(['1000:1000', '54321:0'])(
    'needs no mounts on a read-only root, as %s',
    async (user) => {
      const name = `user-${user.split(':')[0]}`;
      // Enable the features that write to disk: the dashboard persists its history, and restricted
      // RPC needs a socket.
      const config = mounted(
        `${name}.yaml`,
        'http_addr: 127.0.0.1:7380\nrpc_anonymous: none\ntrusted_network: true\n',
      );
      const flags = `--read-only --cap-drop=ALL --user=${user} ${config}`;
      await start(name, `${flags} tserf:local agent -config-file=/etc/${name}.yaml`);

      await machine.run(`docker exec ${name} tserf event deploy`);

      await until(`docker exec ${name} find /var/lib/tserf -type f`, /\S/);
      await machine.run(`docker stop ${name}`);
      // On a busy machine, the agent may warn that it was not scheduled in time.
      const problem = /\[(WARN|ERR)\](?! memberlist: event loop was blocked)/;
      expect(await machine.run(`docker logs ${name} 2>&1`)).not.toMatch(problem);
      expect(await machine.run(`docker inspect -f {{.State.ExitCode}} ${name}`)).toBe('0\n');
    },
  );

  test("reaps handlers' background processes, and warns if the agent is PID 1", async () => {
    const agent = `tserf:local agent '-event-handler=sleep 1 >/dev/null 2>&1 & echo $! >/tmp/pid'`;
    await Promise.all([start('reaper', agent), start('bare', `--entrypoint=tserf ${agent}`)]);
    const stateIn = (name: string) =>
      `docker exec ${name} sh -c 'pid=$(cat /tmp/pid) && { grep State /proc/$pid/status || echo reaped; }'`;

    await until(stateIn('reaper'), /reaped/);
    await until(stateIn('bare'), /zombie/);

    expect(await machine.run('docker logs reaper')).not.toContain('PID 1');
    expect(await machine.run('docker logs bare')).toMatch(/WARN.* PID 1.* zombies .*--init/);
    await machine.run('docker rm -f reaper bare');
  });

  test('is healthy with rpc_auth, and explains the consequences of a read-only keyring', async () => {
    const keyring = mounted('keyring', '["T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s="]');
    const flags = `--read-only --env=TSERF_RPC_AUTH=secret ${keyring} ${mounted('auth.yaml', 'rpc_auth: secret')}`;
    await start(
      'keys',
      `${flags} tserf:local agent -keyring-file=/etc/keyring -config-file=/etc/auth.yaml`,
    );

    const install =
      'docker exec keys tserf keys -install=HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8=';

    await expect(machine.run(install)).rejects.toThrow(
      /read-only file system. The change is in effect/,
    );
    expect(await machine.run('docker logs keys')).toMatch(/WARN.* keyring file .* is not writable/);
    await machine.run('docker rm -f keys');
  });
});

// Not concurrent, because the guide also changes Docker's networks and firewall rules.
test('the image warns when it joins over a different network than the one it advertises', async () => {
  // The agent chooses among the interfaces that are up when it starts.
  const start = `until grep -q up /sys/class/net/eth0/operstate && grep -q up /sys/class/net/eth1/operstate
    do sleep 0.1; done; exec tserf agent -retry-join=seed -retry-interval=2s`;
  // If a container starts with two networks, its hostname may resolve to either address, so connect
  // the second network afterward.
  await machine.run(`
    docker network create --subnet=10.77.1.0/24 front
    docker network create --subnet=10.77.2.0/24 --internal gossip
    docker run -d --name=seed --network=gossip tserf:local`);
  await until('docker inspect -f {{.State.Health.Status}} seed', /^healthy$/m);
  await machine.run(`
    docker run -d --name=both --network=front --entrypoint=sh tserf:local -c '${start}'
    docker network connect gossip both`);

  await until(
    'docker logs both | grep -e Advertising -e Join || true',
    /WARN.* advertises 10\.77\.1\.\d+ .* -advertise=10\.77\.2\./,
  );
  await machine.run('docker rm -f seed both');
});
