import { readJson, z } from '@tserf/agent/plugin';
import { payloadHash } from '@tserf/signing';
import { expect, test, vi } from 'vitest';
import { fuzz } from '../../../agent/test/auth/operators/fuzz.js';
import { jsonBytes } from '../../src/protocol/message-size.js';
import { readOrder } from '../../src/protocol/spec.js';
import { rolloutMessages } from './fuzz.js';
import { plan, signed, startVictim } from './victim.js';
import { Clock } from './world.js';

const catchUp = { isCatchUp: true };

test('an order that has succeeded is not undone while the node lacks the next one', async () => {
  const { deploy, send, steps, started } = await startVictim();
  await deploy(signed(1));
  await deploy(signed(2));

  await send({ type: 'behind', order: signed(3) });
  await steps(signed(2), ['undo']);

  expect(started).toEqual([1, 2]);
});

test.for([undefined, 'changed by hand'])(
  'undoing an order for the version that runs does not bring an older one (%s)',
  async (difference) => {
    const { deploy, send, steps, started, resource } = await startVictim();
    await deploy(signed(1));
    await deploy(signed(2));
    Object.assign(resource, { difference: async () => difference });

    await send({ type: 'behind', order: signed(3) });
    await steps(signed(4, { version: '2' }), ['apply', 'undo']);

    expect(started).toEqual([1, 2]);
  },
);

test('an order that has succeeded neither overwrites a change by hand nor is recorded again', async () => {
  const { deploy, steps, started, resource, audit } = await startVictim();
  await deploy(signed(1));
  Object.assign(resource, { difference: async () => 'changed by hand' });

  for (const kind of [catchUp, {}]) await steps(signed(1), ['prepare', 'apply'], kind);

  expect(started).toEqual([1]);
  expect(audit).toHaveLength(1);
});

const receiptSha256 = payloadHash(Buffer.from('receipt'));

test('an order has succeeded only with its receipt, and then also after a claim that it failed', async () => {
  const { send, steps, started } = await startVictim();
  const order = signed(1, { receiptSha256 });

  for (const claim of [order, `${order}\nguess`]) await steps(claim, ['apply'], catchUp);
  await send({ type: 'end' });
  await steps(order, ['prepare'], { rollout: 'false' });
  await send({ type: 'end', rollout: 'false' });
  await steps(order, ['apply'], { rollout: 'false' });
  await send({ type: 'end', rollout: 'false' });
  expect(started).toEqual([]);

  await steps(`${order}\nreceipt`, ['apply'], { ...catchUp, rollout: 'true' });
  expect(started).toEqual([1]);
});

test('a catch-up cannot mark its order as failed', async () => {
  const { send, steps, started } = await startVictim();

  await steps(signed(1), ['prepare'], { ...catchUp, token: 'wrong' });
  await send({ type: 'end' });
  await steps(signed(1), ['apply'], catchUp);

  expect(started).toEqual([1]);
});

test('an order with the ID of another one is recorded, too', async () => {
  const { steps, audit } = await startVictim();

  for (const number of [1, 2]) await steps(signed(number, { id: 'same' }), ['prepare'], catchUp);

  expect(audit).toMatchObject([{ result: 'accepted' }, { result: 'accepted' }]);
});

test('an order that is padded beyond the size of a message is not read', () => {
  expect(readOrder(`${signed(1)}\n${'\x01'.repeat(20_000)}`)).toBeUndefined();
});

test('an answer is read only up to its first mistake', () => {
  const check = vi.fn(() => false);

  expect(readJson(z.array(z.custom(check)), '[1,2,3]')).toBeUndefined();
  expect(check).toHaveBeenCalledTimes(1);
});

test('made-up items are forgotten, and a made-up history fits into an answer', async () => {
  const { send } = await startVictim();

  for (let count = 0; count < 1_100; count += 1) await send({ resource: `${count}` });
  for (let id = 0; id < 30; id += 1)
    await send({ type: 'end', entry: { id, endedMs: 1, nodes: ['x'.repeat(50_000)] } });

  expect(await send({ type: 'status', resource: undefined })).toMatchObject({ items: [] });
  expect((await send({ type: 'status', resource: '0' })).items?.[0]?.coordinator).toBeUndefined();
  expect(jsonBytes(await send({ type: 'history', sinceMs: 0 }))).toBeLessThan(1_024 ** 2);
});

test('the last message of a rollout can be sent, whatever reason a node gives', async () => {
  const sizes: number[] = [];
  const shop = { token: 't', isOut: false, isLater: false, refuses: '\x1b'.repeat(10_000) };
  const { rollouts } = await startVictim({
    operators: undefined,
    members: () => [{ name: 'evil', status: 'alive', tags: {} }],
    async ask(_, message) {
      if (message.type === 'end') sizes.push(jsonBytes(message));
      return {
        reports: { shop: { ...shop, owner: message.type === 'work' ? message : undefined } },
      };
    },
  });

  rollouts.begin({ resource: 'shop', to: {}, by: 'ada', version: '1', plan });

  await expect.poll(() => sizes[0]).toBeLessThan(20_000);
});

test('no sequence of messages starts a forged order, goes back behind a success, or repeats without end', async () => {
  const orders = [1, 2, 3, 4].flatMap((number) => [signed(number), `${signed(number)}\nmore`]);
  for (let seed = 1; seed <= 10; seed += 1) {
    const dice = new Clock(seed);
    const { send, started, audit, rollouts } = await startVictim();
    const claims = dice.pick([0, 0.01, 0.1]);
    let lowest = 0;
    for (let count = 0; count < 500; count += 1) {
      await send({
        type: dice.chance(claims) ? dice.pick(['end', 'unlock', 'behind']) : 'work',
        order: dice.pick([...orders, signed(9).replace('\nada', ''), undefined]),
        step: dice.pick(['prepare', 'apply', 'apply', 'check', 'undo', undefined]),
        rollout: dice.chance(0.9) ? 'r' : 'other',
        isCatchUp: dice.chance(claims),
      });
      const running = started.at(-1) ?? 0;
      expect(running, `seed ${seed}: ${started}`).toBeGreaterThanOrEqual(lowest);
      if (running === rollouts.overview[0]?.newest?.number) lowest = running;
    }
    expect(started).not.toContain(9);
    expect(started.length, `seed ${seed}: ${started}`).toBeLessThan(15);
    expect(audit.filter(({ result }) => result !== 'refused').length).toBeLessThan(20);
  }
});

test('no damaged message makes a node throw, or store what was not signed', async () => {
  const outcomes = await fuzz(rolloutMessages, 1_000);

  expect(outcomes.get('message: damaged, but read')).toBeGreaterThan(50);
}, 60_000);
