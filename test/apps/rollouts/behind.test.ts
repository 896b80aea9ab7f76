// @module-tag nightly
// @module-tag needs/haproxy
// Two web servers behind HAProxy. See docs/internals/protocol/rollouts.md, "Nodes that are behind".

import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { balancer, Fleet } from './fleet.ts';

const fleet = new Fleet();

beforeAll(async () => {
  await fleet.haproxy.start();
  await fleet.startBalancer({ handlers: [fleet.haproxy.plugin] });
  const seeds = [fleet.agent(balancer).gossip];
  const build = `test ! -e ${fleet.path('web-2', 'broken')}`;
  await Promise.all([
    fleet.startWeb('web-1', { seeds, commands: { env: { COLOR: 'red' } } }),
    fleet.startWeb('web-2', { seeds, commands: { env: { COLOR: 'blue' }, build } }),
  ]);
  await fleet.meet(balancer, 'web-1', 'web-2');
  await fleet.deploy(balancer, '1.0', '-canary=0', '-batch=2');
});

afterAll(() => fleet.tearDown());

function expectWarning(text: string): Promise<void> {
  return fleet.until(async () => {
    const { code, result } = await fleet.run(balancer, 'status');
    expect(JSON.stringify(result)).toContain(text);
    expect(code).not.toBe(0);
  });
}

test('an app is in sync although its entries differ between nodes', async () => {
  expect(await fleet.run(balancer, 'deploy', 'status')).toMatchObject({ code: 0 });
});

test('a node that returns from maintenance behind serves only once it is the last', async () => {
  const { shop: port } = await fleet.ports('web-2');
  expect(await fleet.run(balancer, 'maintenance', 'web-2')).toMatchObject({ code: 0 });
  writeFileSync(fleet.path('web-2', 'broken'), '');
  await fleet.deploy(balancer, '1.1', '-allow-downtime');

  expect(await fleet.run(balancer, 'maintenance', 'end', 'web-2')).toMatchObject({
    code: 1,
    result: { behind: ['shop'], not_serving: ['shop'] },
  });
  expect(await fleet.haproxy.ports()).not.toContain(port);
  await expectWarning('shop is on 1.0 instead of 1.1');

  await fleet.cutPower('web-1');
  await fleet.until(async () => expect(await fleet.haproxy.ports()).toContain(port));

  await fleet.startShops('web-1');
  await fleet.start(['web-1']);
  await fleet.until(async () => expect(await fleet.haproxy.ports()).not.toContain(port));
});
