// @module-tag nightly
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Client } from '@tserf/client';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { Agent, call, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { killAll } from '../harness/processes.ts';

const oldKey = 'HvY8ubRZMgafUOWvrOadwOckVa1wN3QWAo46FVKbVN8=';
const newKey = 'T9jncgl9mbLus+baTTa7q7nPSUrXwbDi2dhbtqir37s=';

let dir = '';
beforeAll(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-rotation-'));
});
afterAll(() => rmSync(dir, { recursive: true }));
afterEach(killAll);

const keyringOf = (node: string) => join(dir, `${node}.keyring`);

async function start(node: string, gossipPort?: number): Promise<Agent> {
  const settings = join(dir, 'settings.json');
  // Agents try to reconnect to a failed member every 0.5 s instead of every 30 s.
  writeFileSync(settings, JSON.stringify({ reconnect_interval: '500ms', profile: 'local' }));
  return Agent.start(tserf, {
    node,
    ...(gossipPort !== undefined && { gossipPort }),
    flags: [`-config-file=${settings}`, `-keyring-file=${keyringOf(node)}`],
  });
}

/**
 * Retries a key command, because the `local` profile gives members less than two seconds to
 * respond.
 */
const untilAllRespond = <T>(command: () => Promise<T>) => eventually(command, { withinMs: 60_000 });

test('a node that missed a key rotation logs the cause and the remedy, which lets it rejoin', async () => {
  for (const node of ['a', 'b', 'c']) writeFileSync(keyringOf(node), JSON.stringify([oldKey]));
  const a = await start('a');
  const b = await start('b');
  const c = await start('c');
  for (const agent of [b, c]) expect(await agent.join(a)).toMatchObject({ code: 0 });
  await c.kill();
  await eventually(
    async () => {
      for (const agent of [a, b]) expect(await agent.statuses()).toMatchObject({ c: 'failed' });
    },
    { withinMs: 60_000 },
  );
  await using changing = await Client.connect({ address: b.rpc });
  await untilAllRespond(() => changing.installKey(newKey));
  await untilAllRespond(() => changing.useKey(newKey));
  await untilAllRespond(() => changing.removeKey(oldKey));

  const back = await start('c', Number(c.gossip.split(':')[1]));
  const refused = await back.join(a);
  expect(refused.code).toBe(1);
  expect(refused.stdout + refused.stderr).toContain('no installed key could decrypt the message');
  await back.process.printed(/\[ERR\] serf: cannot decrypt \d+ messages from/, 60_000);
  expect(back.process.stdout).toMatch(
    /only key is sha256:[0-9a-f]{8}\)\. This node cannot decrypt any messages .*'tserf keys -install=KEY'/,
  );
  const info = await call(tserf, 'info', `-rpc-addr=${back.rpc}`);
  expect(info.stdout).toMatch(/isolated = true/);
  expect(info.stdout).toMatch(/encryption_failures = [1-9]/);
  expect(await a.statuses()).toEqual({ a: 'alive', b: 'alive', c: 'failed' });

  await using repairing = await Client.connect({ address: back.rpc });
  await untilAllRespond(() => repairing.installKey(newKey));
  await untilAllRespond(() => repairing.useKey(newKey));
  expect(await back.join(a)).toMatchObject({ code: 0 });
  await eventually(
    async () => {
      for (const agent of [a, b, back])
        expect(await agent.statuses()).toEqual({ a: 'alive', b: 'alive', c: 'alive' });
    },
    { withinMs: 60_000 },
  );
  await untilAllRespond(() => changing.removeKey(oldKey));
  expect((await untilAllRespond(() => changing.listKeys())).keys).toEqual({ [newKey]: 3 });
  expect((await call(tserf, 'info', `-rpc-addr=${back.rpc}`)).stdout).toMatch(/isolated = false/);
  for (const node of ['a', 'b', 'c'])
    await eventually(
      () => expect(JSON.parse(readFileSync(keyringOf(node), 'utf8'))).toEqual([newKey]),
      {
        withinMs: 60_000,
      },
    );
  // The agent logs this at most once a minute.
  expect(back.process.stdout.match(/serf: cannot decrypt/g)?.length).toBeLessThanOrEqual(2);
});
