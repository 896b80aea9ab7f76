// @module-tag ci
// @module-tag needs/serf
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { Agent, serfUnderTest, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { freePort } from '../harness/ports.ts';
import { killAll } from '../harness/processes.ts';

// Agents reap members every 15 s, and tserf searches for reaped ones every 30 s. Neither is
// configurable.
vi.setConfig({ testTimeout: 300_000 });
const limits = { withinMs: 200_000, everyMs: 500 };

afterEach(killAll);

test('tserf finds a restarted Serf agent that it has already reaped', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'healing-'));
  const config = join(dir, 'agent.json');
  await writeFile(config, '{"reconnect_timeout":"2s","reconnect_interval":"1s","profile":"local"}');
  const gossipPort = await freePort();
  const start = () => Agent.start(serfUnderTest(), { node: 'theirs', gossipPort });
  const theirs = await start();
  const ours = await Agent.start(tserf, { node: 'ours', flags: [`-config-file=${config}`] });
  expect(await ours.join(theirs)).toMatchObject({ code: 0 });

  await theirs.kill();
  await eventually(async () => expect(await ours.statuses()).toEqual({ ours: 'alive' }), limits);
  // The restarted Serf agent knows no other members and does not search for any, so tserf has to
  // find it.
  const again = await start();

  await eventually(async () => {
    for (const agent of [ours, again]) {
      expect(await agent.statuses()).toEqual({ ours: 'alive', theirs: 'alive' });
    }
  }, limits);
  expect(ours.process.stdout).toMatch(/serf: rediscovered theirs at 127\.0\.0\.1:\d+/);
  await rm(dir, { recursive: true, force: true });
});
