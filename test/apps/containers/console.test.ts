// @module-tag nightly
// @module-tag serial
// @module-tag needs/docker
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { setTimeout } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Settings } from '../../../packages/handlers/src/deploy/app/settings.js';
import { runConsoleContainer } from '../../../packages/handlers/src/deploy/container/console.js';
import { Docker } from '../../../packages/handlers/src/deploy/container/docker.js';
import { tserf } from '../../harness/agents.ts';
import { docker } from '../../harness/docker.ts';
import { buildShellImage, shellImage } from '../../harness/docker-images.ts';
import { eventually } from '../../harness/eventually.ts';
import { freePort } from '../../harness/ports.ts';
import { killAll, Running, run } from '../../harness/processes.ts';
import { testConsole } from '../console-tests.ts';

const app = `console-${process.pid}`;
const dir = mkdtempSync(join(tmpdir(), 'tserf-console-'));
const soon = { withinMs: 60_000, everyMs: 200 };
let image: string;
let agent: Running;

async function sh(commands: string): Promise<string> {
  const variables = `PATH=${dir}:$PATH XDG_CONFIG_HOME=${dir}/config TSERF_RPC_ADDR=${dir}/rpc.sock TSERF_IDENTITY=${dir}/key`;
  const script = `set -e; exec </dev/null; cd ${dir}; export ${variables}\n${commands}`;
  const { code, stdout, stderr } = await run('bash', ['-c', script]);
  expect(code, stdout + stderr).toBe(0);
  return stdout.trim();
}

async function startAgent(): Promise<void> {
  agent = new Running(join(dir, 'tserf'), [
    'agent',
    `-config-file=${dir}/agent.json`,
    `-rpc-socket=${dir}/rpc.sock`,
  ]);
  await eventually(() => sh('tserf members'), soon);
}

beforeAll(async () => {
  const address = async () => `127.0.0.1:${await freePort()}`;
  const write = (name: string, value: object) =>
    writeFileSync(join(dir, name), JSON.stringify(value));
  const registry = await address();
  image = `${registry}/${app}`;
  const storage = { filesystem: { rootdirectory: join(dir, 'registry') } };
  write('registry.yml', { version: 0.1, storage, http: { addr: registry } });
  new Running('docker-registry', ['serve', join(dir, 'registry.yml')]);
  buildShellImage();
  docker('tag', shellImage, `${image}:1`);
  await eventually(() => docker('push', `${image}:1`), soon);

  const entry = {
    image,
    command: 'sleep 100000',
    docker_options: `--init -t -p ${await address()}:80 --log-opt max-size=1m`,
    shared: ['/data'],
    drain: '1ms',
    healthy_for: '1ms',
  };
  write('agent.json', {
    bind: await address(),
    rpc_addr: await address(),
    data_dir: join(dir, 'data'),
    trust_domain: 'test',
    operators: join(dir, 'operators'),
    handlers: [{ use: '@tserf/handlers/deploy', with: { apps: { [app]: entry } } }],
  });
  const launcher = `#!/bin/sh\nexec ${[tserf.command, ...tserf.before].join(' ')} "$@"\n`;
  writeFileSync(join(dir, 'tserf'), launcher, { mode: 0o755 });
  await sh(`ssh-keygen -q -t ed25519 -N '' -f key
    echo 'ada namespaces="*@tserf"' $(cat key.pub) > operators`);
  await startAgent();
  await sh(`echo hunter2-hunter2 | tserf secret set -new-recipients=accept ${app} TOKEN
    tserf deploy ${app} 1`);
}, 300_000);

afterAll(async () => {
  await killAll();
  await sh(`docker ps -aq --filter=name=${app} | xargs -r docker rm -f
    docker volume ls -q --filter=label=tserf.app=${app} | xargs -r docker volume rm
    docker image rm -f ${image}:1`);
  rmSync(dir, { recursive: true });
}, 120_000);

test("has the app's volumes", async () => {
  await sh(`tserf run ${app} -- touch /data/made`);

  expect(docker('exec', app, 'ls', '/data')).toBe('made');
}, 120_000);

test('loses no output if the command exits while the reader is stalled', async () => {
  const settings: Settings = {
    version: '1',
    content: {},
    location: { runtime: 'container', image },
    stop_timeout: 10_000,
    shared: [],
    writable: [],
    env: {},
    secrets: {},
    privacy: 'public',
  };
  const receive = async (size: number) => {
    let received = 0;
    let caughtUp: Promise<void> | undefined;
    await runConsoleContainer(
      new Docker(120_000),
      { app, image: `${image}:1`, settings },
      {
        command: ['head', '-c', String(size), '/dev/zero'],
        terminal: undefined,
        stdin: Readable.from([]),
        signal: new AbortController().signal,
        write(_name, chunk) {
          received += chunk.length;
          caughtUp ??= setTimeout(15_000);
          return caughtUp;
        },
      },
    );
    return received;
  };
  // These are around the total size of Docker's buffers.
  const sizes = [13, 14, 15, 16, 17, 18].map((size) => size * 100_000);

  expect(await Promise.all(sizes.map(receive))).toEqual(sizes);
}, 300_000);

test('an agent that starts removes the containers that it has left behind', async () => {
  const name = `${app}.tserf-run-0`;
  const labels = [`--label=tserf.run=${app}`, '--label=tserf.image=any'];
  docker('run', '--detach', `--name=${name}`, ...labels, `${image}:1`, 'sleep', '1000');

  agent.child.kill('SIGKILL');
  await agent.exited;
  await startAgent();

  await eventually(() => expect(docker('ps', '-aq', `--filter=name=${name}`)).toBe(''), soon);
}, 120_000);

testConsole({
  app,
  sh,
  agentPid: async () => String(agent.child.pid),
  revive: startAgent,
  listTraces: `docker ps -aq --filter=label=tserf.run=${app}`,
});
