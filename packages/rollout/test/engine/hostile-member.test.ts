import { readJson, z } from '@tserf/agent/plugin';
import { payloadHash } from '@tserf/signing';
import { expect, test, vi } from 'vitest';
import { fuzz } from '../../../agent/test/auth/operators/fuzz.js';
import { jsonBytes } from '../../src/protocol/message-size.js';
import { readSpec } from '../../src/protocol/spec.js';
import { rolloutMessages } from './fuzz.js';
import { plan, signed, startVictim } from './victim.js';
import { Clock } from './world.js';

const reconcile = { isReconcile: true };

test('a spec that has succeeded is not undone while the node lacks the next one', async () => {
  const { deploy, send, steps, started } = await startVictim();
  await deploy(signed(1));
  await deploy(signed(2));

  await send({ type: 'behind', spec: signed(3) });
  await steps(signed(2), ['undo']);

  expect(started).toEqual([1, 2]);
});

test.for([undefined, 'changed by hand'])(
  'undoing a spec for the version that runs does not bring an older one (%s)',
  async (difference) => {
    const { deploy, send, steps, started, resource } = await startVictim();
    await deploy(signed(1));
    await deploy(signed(2));
    Object.assign(resource, { difference: async () => difference });

    await send({ type: 'behind', spec: signed(3) });
    await steps(signed(4, { version: '2' }), ['apply', 'undo']);

    expect(started).toEqual([1, 2]);
  },
);

test('a spec that has succeeded neither overwrites a change by hand nor is recorded again', async () => {
  const { deploy, steps, started, resource, audit } = await startVictim();
  await deploy(signed(1));
  Object.assign(resource, { difference: async () => 'changed by hand' });

  for (const kind of [reconcile, {}]) await steps(signed(1), ['prepare', 'apply'], kind);

  expect(started).toEqual([1]);
  expect(audit).toHaveLength(1);
});

const receiptSha256 = payloadHash(Buffer.from('receipt'));

test('a spec has succeeded only with its receipt, and then also after a claim that it failed', async () => {
  const { send, steps, started } = await startVictim();
  const spec = signed(1, { receiptSha256 });

  for (const claim of [spec, `${spec}\nguess`]) await steps(claim, ['apply'], reconcile);
  await send({ type: 'end' });
  await steps(spec, ['prepare'], { rollout: 'false' });
  await send({ type: 'end', rollout: 'false' });
  await steps(spec, ['apply'], { rollout: 'false' });
  await send({ type: 'end', rollout: 'false' });
  expect(started).toEqual([]);

  await steps(`${spec}\nreceipt`, ['apply'], { ...reconcile, rollout: 'true' });
  expect(started).toEqual([1]);
});

test('a reconciliation cannot mark its spec as failed', async () => {
  const { send, steps, started } = await startVictim();

  await steps(signed(1), ['prepare'], { ...reconcile, fencingToken: 'wrong' });
  await send({ type: 'end' });
  await steps(signed(1), ['apply'], reconcile);

  expect(started).toEqual([1]);
});

test('a spec with the ID of another one is recorded, too', async () => {
  const { steps, audit } = await startVictim();

  for (const number of [1, 2]) await steps(signed(number, { id: 'same' }), ['prepare'], reconcile);

  expect(audit).toMatchObject([{ result: 'accepted' }, { result: 'accepted' }]);
});

test('a spec that is padded beyond the size of a message is not read', () => {
  expect(readSpec(`${signed(1)}\n${'\x01'.repeat(20_000)}`)).toBeUndefined();
});

test('an answer is read only up to its first mistake', () => {
  const check = vi.fn(() => false);

  expect(readJson(z.array(z.custom(check)), '[1,2,3]')).toBeUndefined();
  expect(check).toHaveBeenCalledTimes(1);
});

test('made-up resources are forgotten, and a made-up history fits into an answer', async () => {
  const { send, engine } = await startVictim();

  for (let count = 0; count < 1_100; count += 1) await send({ resource: `${count}` });
  for (let id = 0; id < 30; id += 1)
    await send({ type: 'end', entry: { id, endedMs: 1, nodes: ['x'.repeat(50_000)] } });

  expect(await send({ type: 'status', resource: undefined })).toMatchObject({ resources: [] });
  expect(
    (await send({ type: 'status', resource: '0' })).resources?.[0]?.coordinator,
  ).toBeUndefined();
  expect(jsonBytes(engine.history(0))).toBeLessThan(1_024 ** 2);
});

test('the last message of a rollout can be sent, whatever reason a node gives', async () => {
  const sizes: number[] = [];
  const shop = {
    fencingToken: 't',
    isUnavailable: false,
    inBackoff: false,
    refuses: '\x1b'.repeat(10_000),
  };
  const { engine } = await startVictim({
    operators: undefined,
    members: () => [{ name: 'evil', status: 'alive', tags: {} }],
    async ask(_, message) {
      if (message.type === 'end') sizes.push(jsonBytes(message));
      return {
        reports: { shop: { ...shop, owner: message.type === 'work' ? message : undefined } },
      };
    },
  });

  engine.begin({ resource: 'shop', to: {}, by: 'ada', version: '1', plan });

  await expect.poll(() => sizes[0]).toBeLessThan(20_000);
});

test('no sequence of messages starts a forged spec, rolls back behind a success, or repeats without end', async () => {
  const specs = [1, 2, 3, 4].flatMap((number) => [signed(number), `${signed(number)}\nmore`]);
  for (let seed = 1; seed <= 10; seed += 1) {
    const dice = new Clock(seed);
    const { send, started, audit, engine } = await startVictim();
    const claims = dice.pick([0, 0.01, 0.1]);
    let lowest = 0;
    for (let count = 0; count < 500; count += 1) {
      await send({
        type: dice.chance(claims) ? dice.pick(['end', 'unlock', 'behind']) : 'work',
        spec: dice.pick([...specs, signed(9).replace('\nada', ''), undefined]),
        step: dice.pick(['prepare', 'apply', 'apply', 'check', 'undo', undefined]),
        rollout: dice.chance(0.9) ? 'r' : 'other',
        isReconcile: dice.chance(claims),
      });
      const running = started.at(-1) ?? 0;
      expect(running, `seed ${seed}: ${started}`).toBeGreaterThanOrEqual(lowest);
      if (running === engine.overview[0]?.newest?.number) lowest = running;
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
