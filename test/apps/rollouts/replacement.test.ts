// @module-tag nightly
// Web servers come and go, and the balancer stays. All commands are signed.

import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { closeNats, Nat } from '../../harness/nat.ts';
import { freePort } from '../../harness/ports.ts';
import { balancer, Fleet } from './fleet.ts';

// Each test starts its own agents, one after another.
const toWeb = '-to=role=web';
const quick = { shop: { healthy_for: '1ms' } };
let fleet: Fleet;

beforeEach(() => {
  fleet = new Fleet();
});

afterEach(async () => {
  closeNats();
  await fleet.tearDown();
});

test('a rollback works after every node was replaced, and a fleet can be scaled to zero and back', async () => {
  await fleet.startBalancer();
  await fleet.startWeb('web-1', quick);
  await fleet.meet(balancer, 'web-1');
  await fleet.deploy(balancer, '1.0', toWeb);
  await fleet.deploy(balancer, '1.1', toWeb);

  // Only the balancer has the releases now.
  await fleet.retire('web-1');
  await fleet.startWeb('web-2', quick);
  await fleet.serves('1.1 hello', 'web-2');

  // Only web-2 has the releases now, and it has never run 1.0.
  await fleet.until(() => expect(fleet.stores('web-2', '1.0')).toBe(true));
  await fleet.agent(balancer).leave();
  const done = await fleet.run('web-2', 'deploy', 'rollback', 'shop', '1.0');

  expect(done, fleet.report(done)).toMatchObject({
    code: 0,
    result: { version: '1.0', by: 'ada@example.com', nodes: [{ name: 'web-2', state: 'done' }] },
  });
  await fleet.startWeb('web-3', quick);
  await fleet.serves('1.0 hello', 'web-2', 'web-3');
});

test("a node that fails to reconcile sends an alert, and shows its hook's output", async () => {
  let messages = '';
  const chat = createServer(async (request, response) => {
    messages += `${((await json(request)) as { text: string }).text}\n`;
    response.end();
  });
  const port = await freePort();
  chat.listen(port, '127.0.0.1');
  onTestFinished(() => void chat.close());
  const webhook = { url: `http://127.0.0.1:${port}/` };
  const notify = { use: '@tserf/handlers/notify', with: { webhook, group_wait: '1s' } };
  await fleet.startBalancer({ handlers: [notify] });
  await fleet.startWeb('web-1', quick);
  await fleet.meet(balancer, 'web-1');
  await fleet.deploy(balancer, '1.0', toWeb);

  fleet.setHook('web-2', 'echo the database refuses the migration; exit 3');
  await fleet.startWeb('web-2', quick);

  await fleet.until(() =>
    expect(messages).toContain('event deploy-failed: reconciliation of shop 1.0 failed on web-2'),
  );
  const { code, result } = await fleet.run(balancer, 'deploy', 'status', 'shop');
  expect(code).toBe(1);
  expect(result[0].nodes).toMatchObject([
    { name: 'web-1', current: true, problem: null },
    { name: 'web-2', current: false, desired: '1.0', output: 'the database refuses the migration' },
  ]);
  expect(fleet.agent('web-2').process.stdout).toMatch(/\[ERR.*the database refuses the migration/);
  // The tag names the app, so the node's other services stay in their pools.
  expect(await fleet.tagsOf('web-2')).toMatchObject({ drain: 'shop' });
});

test('a node that receives no UDP can coordinate a deploy, and take part in one', async () => {
  const outside = await freePort();
  const firewall = await Nat.start(outside, (await fleet.ports('web-2')).gossip);
  // Only TCP pings keep the node alive. This profile gives them enough time on a busy machine.
  const seeds = [`127.0.0.1:${(await fleet.ports('web-1')).gossip}`];
  const settings = { ...quick, seeds, profile: 'wan' } as const;
  await Promise.all([
    fleet.startWeb('web-1', settings),
    fleet.startWeb('web-2', { ...settings, advertise: `127.0.0.1:${outside}` }),
  ]);
  await fleet.meet('web-1', 'web-2');
  firewall.blocked = 'udp';

  await fleet.deploy('web-1', '1.0', toWeb);
  await fleet.deploy('web-2', '1.1', toWeb);

  expect(await fleet.answers('web-1', 'web-2')).toEqual(['1.1 hello', '1.1 hello']);
});
