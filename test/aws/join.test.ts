// @module-tag ci
// @module-tag needs/moto
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, expect, test } from 'vitest';
import { Agent, recentOutput, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { freePort } from '../harness/ports.ts';
import { killAll, run } from '../harness/processes.ts';
import { EmulatedAws } from './emulated-aws.ts';
import { LoopbackInstances } from './loopback-instances.ts';

const address = 'provider=aws tag_key=tserf:cluster tag_value=lab';

let emulator: EmulatedAws;
let instances: LoopbackInstances;
let port: number;
let dir: string;
beforeAll(async () => {
  emulator = await EmulatedAws.start();
});
afterAll(() => emulator?.stop());
beforeEach(async () => {
  instances = await LoopbackInstances.prepare(emulator.moto);
  port = await freePort();
  dir = mkdtempSync(join(tmpdir(), 'tserf-aws-join-'));
});
afterEach(async () => {
  await killAll();
  await emulator.reset();
  rmSync(dir, { recursive: true, force: true });
});

/** Starts an instance's agent. If `joins` is false, it waits to be discovered. */
function start(node: string, host: string, { joins = true } = {}): Promise<Agent> {
  const file = join(dir, `${node}.yaml`);
  const retryJoin = joins ? `retry_join: ["${address}"]\nretry_interval: 1s\n` : '';
  writeFileSync(file, `profile: local\nreconnect_interval: 1s\n${retryJoin}`);
  const flags = [`-config-file=${file}`];
  return Agent.start(tserf, { node, host, gossipPort: port, flags });
}

async function allSee(agents: readonly Agent[], wanted: Record<string, string>): Promise<void> {
  const check = async () => {
    for (const agent of agents) {
      const alive = (await agent.members()).filter(({ status }) => status === 'alive');
      const seen = alive.map(({ name, addr }) => [name, addr.split(':')[0]]);
      expect(Object.fromEntries(seen), agent.node).toEqual(wanted);
    }
  };
  try {
    await eventually(check, { withinMs: 60_000 });
  } catch (error) {
    throw new Error(`${error}\n${recentOutput(agents)}`, { cause: error });
  }
}

test('agents find each other by tag, and again after all their addresses have changed', async () => {
  const before = { one: '127.77.0.11', two: '127.77.0.12', three: '127.77.0.13' };
  const ids = await Promise.all(Object.values(before).map((host) => instances.launch(host)));
  const agents = await Promise.all(Object.entries(before).map(([node, host]) => start(node, host)));
  await allSee(agents, before);

  // Replace all instances at the same time, so that the first new agent finds no peers.
  await Promise.all(agents.map((agent) => agent.kill()));
  await Promise.all(ids.map((id) => instances.terminate(id)));
  const after = { one: '127.77.1.11', two: '127.77.1.12', three: '127.77.1.13' };
  await instances.launch(after.one);
  const one = await start('one', after.one);
  await one.process.printed(/no other member found/);
  await Promise.all([instances.launch(after.two), instances.launch(after.three)]);
  const others = await Promise.all([start('two', after.two), start('three', after.three)]);

  await allSee([one, ...others], after);
  // The documentation says that agents need only this permission.
  expect(new Set(emulator.proxy.requests.map(({ action }) => action))).toEqual(
    new Set(['ec2:DescribeInstances']),
  );
});

test('a running cluster discovers a new instance whose agent does not join on its own', async () => {
  const hosts = { one: '127.77.0.11', two: '127.77.0.12', late: '127.77.0.13' };
  await Promise.all([instances.launch(hosts.one), instances.launch(hosts.two)]);
  const agents = await Promise.all([start('one', hosts.one), start('two', hosts.two)]);
  await allSee(agents, { one: hosts.one, two: hosts.two });

  await instances.launch(hosts.late);
  const late = await start('late', hosts.late, { joins: false });

  await allSee([...agents, late], hosts);
});

test('an agent joins even if the first AWS responses are throttled, malformed, or lack addresses', async () => {
  const hosts = { one: '127.77.0.11', two: '127.77.0.12' };
  await Promise.all(Object.values(hosts).map((host) => instances.launch(host)));
  const one = await start('one', hosts.one, { joins: false });
  const action = 'DescribeInstances';
  emulator.proxy.faults = [
    // The SDK makes up to five attempts per request, and the agent may run two lookups
    // concurrently.
    { action, times: 10, error: { status: 503, code: 'RequestLimitExceeded' } },
    { action, times: 1, edit: () => '<html>' },
    { action, times: 1, edit: (xml) => xml.replaceAll(/<privateIpAddress>[^<]*<\/\w+>/g, '') },
  ];

  const two = await start('two', hosts.two);

  await allSee([one, two], hosts);
  expect(two.process.stdout).toContain('RequestLimitExceeded');
  expect(two.process.stdout).not.toContain('undefined');
});

test('commands also query the discovery provider', async () => {
  const hosts = { one: '127.77.0.11', two: '127.77.0.12' };
  await Promise.all(Object.values(hosts).map((host) => instances.launch(host)));
  const [one, two] = await Promise.all([
    start('one', hosts.one, { joins: false }),
    start('two', hosts.two, { joins: false }),
  ]);
  const cli = (...args: string[]) => run(tserf.command, [...tserf.before, ...args]);

  const found = await cli('aws', 'peers', address);
  const joined = await cli('join', `-rpc-addr=${one.rpc}`, address);

  expect(found).toMatchObject({ code: 0, stdout: '127.77.0.11\n127.77.0.12\n' });
  // The count excludes the agent itself.
  expect(joined.stdout).toBe('Successfully joined cluster by contacting 1 nodes.\n');
  await allSee([one, two], hosts);
});
