// @module-tag nightly
// @module-tag needs/moto
// @module-tag needs/root
// @module-tag needs/sshd
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { Agent, call, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { freePort } from '../harness/ports.ts';
import { killAll, Running, run } from '../harness/processes.ts';
import { DownloadSite } from './download-site.ts';
import { LoopbackInstances } from './loopback-instances.ts';
import { type Moto, startMoto } from './moto.ts';

const dir = mkdtempSync(join(tmpdir(), 'tserf-user-data-'));

let moto: Moto;
let instances: LoopbackInstances;
let site: DownloadSite;
beforeAll(async () => {
  mkdirSync(join(dir, 'site'));
  moto = await startMoto();
  instances = await LoopbackInstances.prepare(moto);
  site = await DownloadSite.start(join(dir, 'site'));
});
afterEach(killAll);
afterAll(async () => {
  await site?.stop();
  await moto?.stop();
  rmSync(dir, { recursive: true, force: true });
});

test('a new instance installs tserf, and its agent joins the cluster', async () => {
  const gossipPort = await freePort();
  const rpcPort = await freePort();
  await instances.launch('127.77.0.11');
  const member = await Agent.start(tserf, { node: 'first', host: '127.77.0.11', gossipPort });
  const config = join(dir, 'agent.yaml');
  writeFileSync(
    config,
    `bind: 127.77.0.99:${gossipPort}
rpc_addr: 127.0.0.1:${rpcPort}
retry_interval: 1s
ec2: { tags: { zone: placement/availability-zone } }
`,
  );

  const flags = ['-cluster=lab', `-subnet=${instances.subnet}`, `-agent=${config}`, '-wait=none'];
  const packages = site.packageUrls.map((url) => `-agent-package=${url}`);
  const launch = [...tserf.before, 'aws', 'launch', ...flags, ...packages, '-format=json'];
  const launched = await run(tserf.command, launch, moto.environment);
  expect(launched.code, launched.stdout + launched.stderr).toBe(0);
  const { id } = JSON.parse(launched.stdout).instances[0];
  const metadata = await startMetadata({
    'instance-id': id,
    'placement/region': 'us-east-1',
    'placement/availability-zone': 'us-east-1a',
  });
  const userData = await instances.userDataOf(id);
  const instance = boot(userData.replace(/https:\/\/nodejs\.org\/[\w./-]+/, `${site.url}/files`), {
    ...moto.environment,
    AWS_EC2_METADATA_DISABLED: 'false',
    AWS_EC2_METADATA_SERVICE_ENDPOINT: metadata.url,
    npm_config_registry: site.url,
  });

  await instance.printed(/Log data will now stream in/, 180_000);
  await eventually(
    async () => {
      const found = (await member.members()).find(({ name }) => name === id);
      expect(found).toMatchObject({ status: 'alive', tags: { zone: 'us-east-1a' } });
    },
    { withinMs: 60_000 },
  );
  await call(tserf, 'leave', `-rpc-addr=127.0.0.1:${rpcPort}`);
  expect(await instance.exited, instance.stderr).toBe(0);
  metadata.stop();
}, 300_000);

/** Starts an instance metadata service that requires a token. */
async function startMetadata(values: Readonly<Record<string, string>>) {
  const server = createServer((request, response) => {
    const value = values[request.url?.replace('/latest/meta-data/', '') ?? ''];
    if (request.method === 'PUT') response.end('token');
    else if (request.headers['x-aws-ec2-metadata-token'] !== 'token') response.writeHead(401).end();
    else response.writeHead(value === undefined ? 404 : 200).end(value);
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  return { url: `http://127.0.0.1:${port}`, stop: () => void server.close() };
}

/**
 * Runs the script as a new machine would. It gets a disposable copy of `/etc`, and empty
 * directories in place of `/usr/local`, `/run` and `/var/lib`.
 */
function boot(userData: string, environment: NodeJS.ProcessEnv): Running {
  const machine = join(dir, 'machine');
  mkdirSync(join(machine, 'tmp'), { recursive: true });
  writeFileSync(join(machine, 'user-data'), userData);
  writeFileSync(join(machine, 'systemctl'), systemctl, { mode: 0o755 });
  const script = `
    cd "$1"
    mkdir lib run local local/bin
    cp -a /etc etc
    cp --remove-destination /etc/resolv.conf etc || true
    mkdir -p etc/systemd/system
    mv systemctl local/bin
    mount --bind etc /etc
    mount --bind local /usr/local
    mount --bind lib /var/lib
    mount --bind run /run
    exec bash user-data`;
  // npm passes its settings to every process that it starts, including these tests.
  const ofNpm = Object.keys(process.env).filter((name) => name.toLowerCase().startsWith('npm_'));
  return new Running(
    'unshare',
    [
      // When PID 1 exits, all other processes are killed.
      '--mount',
      '--pid',
      '--fork',
      '--kill-child',
      '--mount-proc',
      'bash',
      '-euc',
      script,
      'bash',
      machine,
    ],
    {
      ...Object.fromEntries(ofNpm.map((name) => [name, undefined])),
      ...environment,
      TMPDIR: join(machine, 'tmp'),
    },
  );
}

/** Starts the service as systemd does, but in the foreground. */
const systemctl = `#!/bin/bash
set -eu
test "$*" = 'enable --now tserf'
unit=/etc/systemd/system/tserf.service
user=$(sed -n 's/^User=//p' "$unit")
install -d -o "$user" -g "$user" "/run/$(sed -n 's/^RuntimeDirectory=//p' "$unit")"
unset TMPDIR
export HOME=/var/lib/tserf STATE_DIRECTORY=/var/lib/tserf
cd /
exec setpriv --reuid="$user" --regid="$user" --clear-groups $(sed -n 's/^ExecStart=//p' "$unit")
`;
