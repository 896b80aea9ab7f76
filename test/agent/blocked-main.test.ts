// @module-tag ci
import { fileURLToPath } from 'node:url';
import { afterEach, expect, test } from 'vitest';
import { Agent, tserf } from '../harness/agents.ts';
import { killAll, Running } from '../harness/processes.ts';

afterEach(killAll);

test('members do not suspect a node whose main thread is blocked for 15 s', async () => {
  // This profile gives members 5s to answer a probe, which is enough even on a busy machine.
  const flags = ['-profile=wan'];
  const seed = await Agent.start(tserf, { node: 'seed', flags });
  const third = await Agent.start(tserf, {
    node: 'third',
    flags: [...flags, `-join=${seed.gossip}`],
  });
  const busy = new Running(process.execPath, [
    fileURLToPath(new URL('./fixtures/blocked-main.mjs', import.meta.url)),
    seed.gossip,
    '15000',
  ]);
  await busy.printed(/joined/);

  await busy.printed(/free again/);

  for (const agent of [seed, third]) {
    expect(agent.process.stdout).toMatch(/EventMemberJoin: busy/);
    expect(agent.process.stdout).not.toMatch(/[Ss]uspect.*busy|EventMemberFailed: busy/);
  }
});
