// @module-tag ci
import { afterEach, expect, test } from 'vitest';
import { Agent, call, tserf } from '../harness/agents.ts';
import { eventually } from '../harness/eventually.ts';
import { allSee } from '../harness/mixed.ts';
import { closeNats, Nat } from '../harness/nat.ts';
import { freePort } from '../harness/ports.ts';
import { killAll } from '../harness/processes.ts';

afterEach(async () => {
  await killAll();
  closeNats();
});

/** Starts an agent behind a relay. Other members see the relay's port instead of the agent's. */
async function behindNat(node: string): Promise<{ agent: Agent; nat: Nat }> {
  const outer = await freePort();
  const inner = await freePort();
  const nat = await Nat.start(outer, inner);
  const advertise = `127.0.0.1:${outer}`;
  return {
    agent: await Agent.start(tserf, { node, gossipPort: inner, advertise }),
    nat,
  };
}

test('members behind NAT exchange probes, events and queries, and see each other leave and fail', async () => {
  const a = await behindNat('a');
  const b = await behindNat('b');
  const c = await behindNat('c');
  const agents = [a.agent, b.agent, c.agent];
  for (const agent of [b.agent, c.agent]) {
    expect(await agent.join(a.agent)).toMatchObject({ code: 0 });
  }
  const alive = { a: 'alive', b: 'alive', c: 'alive' };
  await allSee(agents, alive);

  // Members know each other only by their advertised addresses.
  for (const agent of agents) {
    const addresses = Object.fromEntries((await agent.members()).map((m) => [m.name, m.addr]));
    expect(addresses).toEqual({ a: a.agent.gossip, b: b.agent.gossip, c: c.agent.gossip });
  }

  expect((await call(tserf, 'event', `-rpc-addr=${b.agent.rpc}`, 'deploy', 'now')).code).toBe(0);
  for (const agent of agents) await agent.process.printed(/Received event: user-event: deploy/);

  await eventually(
    async () => {
      const query = await call(tserf, 'query', `-rpc-addr=${c.agent.rpc}`, '-timeout=3s', 'load');
      expect(query.stdout).toContain('Total Acks: 3');
    },
    { withinMs: 60_000 },
  );

  // No member fails during several rounds of probes through the relays.
  await eventually(
    async () => {
      for (const { forwarded } of [a.nat, b.nat, c.nat]) expect(forwarded).toBeGreaterThan(20);
    },
    { withinMs: 60_000, everyMs: 500 },
  );
  for (const { process } of agents) expect(process.stdout).not.toMatch(/EventMemberFailed/);
  await allSee(agents, alive);

  expect(await c.agent.leave()).toBe(0);
  await allSee([a.agent, b.agent], { ...alive, c: 'left' });
  await b.agent.kill();
  await allSee([a.agent], { a: 'alive', b: 'failed', c: 'left' }, 60_000);
});
