import { expect, test } from 'vitest';
import { TestOperator } from '../../src/testing/test-operator.js';
import { ada, command, hour, minute, run, second, VirtualCluster } from './virtual-cluster.js';

const bob = new TestOperator('bob', { roles: ['maintenance.web-2@tserf', 'retire.web-2@tserf'] });
const carol = new TestOperator('carol', { roles: ['maintenance.*@tserf', 'deploy.*@tserf'] });

/** Returns an operators file in which Bob's key expires at this time, rounded down to a second. */
function withBobUntil(atMs: number): string {
  const time = new Date(atMs).toISOString().replace(/\D/g, '').slice(0, 14);
  return `${ada.line}\n${bob.line.replace('namespaces', `valid-before="${time}Z",namespaces`)}`;
}

test('a member cannot drain or retire a node without the signature of an operator with that role', async () => {
  const cluster = await VirtualCluster.start(2);
  cluster.operators = `${bob.line}\n${carol.line}`;
  const one = cluster.web(1);
  const forged = [
    command('start', 'web-1').replace(/\n.*/, ''),
    command('start', 'web-1'),
    command('start', 'web-1', { signer: bob }),
    command('start', 'web-2', { signer: bob }).replace('web-2', 'web-1'),
    command('retire', 'web-1', { signer: carol }),
    carol.sign({ action: 'maintenance', resource: 'web-1', verb: 'retire' }),
    carol.sign({ action: 'maintenance', resource: 'web-1', verb: 'end', trustDomain: 'other' }),
    command('start', 'web-1', { signer: carol, forMs: 721 * hour }),
  ];

  for (const text of forged) {
    expect(await one.receive(text)).toMatchObject({ status: 'refused' });
    expect(await one.submit(text)).toMatchObject({ status: 'refused' });
  }
  expect(one.running.store.table.all).toEqual([]);
  expect(new Set(one.audit.map(({ result }) => result))).toEqual(new Set(['refused']));
  expect(await one.receive(command('start', 'web-1', { signer: carol }))).toMatchObject({
    status: 'stored',
  });
});

test('an outsider cannot retire an agent that has neither operators nor a gossip key', async () => {
  const cluster = await VirtualCluster.start(1);
  cluster.signatures = 'none';
  cluster.isOpenToNetwork = true;
  const open = await cluster.add('web-2');
  await run(second);
  const unsigned = () => command('retire', 'web-2').replace(/\n.*/, '');

  expect(await cluster.web(1).submit(unsigned())).toMatchObject({
    reason: expect.stringContaining('run "tserf leave" on the node'),
  });
  await cluster.web(1).receive(unsigned());
  await run(minute);
  expect(open).toMatchObject({ status: 'alive', isDrained: false });

  cluster.signatures = 'require';
  await cluster.web(1).submit(command('retire', 'web-2'));
  await run(minute);
  expect(open.status).toBe('pruned');
});

test('each node verifies and audits a command once, and the reply names those that refuse it', async () => {
  const cluster = await VirtualCluster.start(3);
  cluster.web(3).operators = bob.line;

  expect(await cluster.web(1).submit(command('start', 'web-2'))).toMatchObject({
    storedOn: 2,
    problems: [{ node: 'web-3', reason: expect.stringContaining('is not in the operators file') }],
  });
  await run(minute);
  expect(cluster.web(3).records).toEqual([]);
  expect(cluster.web(2).audit).toMatchObject([{ signer: 'ada', result: 'accepted' }]);
  expect(cluster.web(1).audit.map(({ result }) => result)).toEqual(['accepted', 'succeeded']);
});

test('a command that its target refuses does not silence that node anywhere', async () => {
  const cluster = await VirtualCluster.start(2);
  cluster.web(2).operators = bob.line;

  expect(await cluster.web(1).submit(command('start', 'web-2'))).toMatchObject({
    reason: expect.stringContaining('web-2 says: '),
  });
  expect(cluster.web(1).records).toEqual([]);
});

test('with "signatures: log", an unsigned command is tolerated', async () => {
  const cluster = await VirtualCluster.start(2);
  cluster.signatures = 'log';

  await cluster.web(1).submit(command('start', 'web-2').replace(/\n.*/, ''));

  expect(cluster.web(2).isDrained).toBe(true);
  expect(cluster.web(2).audit).toMatchObject([{ result: 'tolerated' }]);
});

test('removing a key ends its maintenance, but a corrupt operators file does not', async () => {
  const cluster = await VirtualCluster.start(2);
  await cluster.web(1).submit(command('start', 'web-2'));

  cluster.operators = 'nonsense';
  await run(minute);
  expect(cluster.web(2).isDrained).toBe(true);
  cluster.operators = bob.line;
  await run(20 * second);
  expect(cluster.nodes.flatMap(({ records }) => records)).toEqual([]);
});

test('maintenance that would outlast its key is refused', async () => {
  const cluster = await VirtualCluster.start(2);
  cluster.operators = withBobUntil(Date.now() + 10 * minute);

  expect(await cluster.web(1).submit(command('start', 'web-2', { signer: bob }))).toMatchObject({
    reason: expect.stringContaining('would end after the key of bob'),
  });
});

test('an expired key cannot drain or retire a node with a backdated command', async () => {
  const cluster = await VirtualCluster.start(2);
  await run(hour);
  cluster.operators = withBobUntil(Date.now() - minute);
  const backdated = { signer: bob, atMs: Date.now() - 2 * minute };

  for (const node of cluster.nodes)
    for (const verb of ['start', 'retire'] as const)
      await node.receive(command(verb, 'web-2', backdated));
  await run(minute);

  expect(cluster.nodes.flatMap(({ records }) => records)).toEqual([]);
});

test('an expired key cannot end a maintenance with a backdated command', async () => {
  const cluster = await VirtualCluster.start(2);
  await cluster.web(1).submit(command('start', 'web-2'));
  await run(3 * minute);
  cluster.operators = withBobUntil(Date.now() - minute);

  const backdated = command('end', 'web-2', { signer: bob, atMs: Date.now() - 2 * minute });
  await cluster.web(2).receive(backdated);
  await run(minute);

  expect(cluster.web(2).isDrained).toBe(true);
});

test('a clock may be a few minutes off, but no more', async () => {
  const cluster = await VirtualCluster.start(2);
  const offBy = (minutes: number) =>
    cluster.web(1).submit(command('start', 'web-2', { atMs: Date.now() + minutes * minute }));
  const wrongClock = { status: 'refused', reason: expect.stringContaining('clock') };

  expect(await offBy(6)).toMatchObject(wrongClock);
  expect(await offBy(-6)).toMatchObject(wrongClock);
  expect(await offBy(4)).toMatchObject({ status: 'done' });
  const intent = { node: 'web-2', verb: 'end', allowDowntime: false } as const;
  cluster.web(2).stop();
  const checked = await cluster
    .web(1)
    .running.maintenance.requests.check(intent, undefined as never);
  expect(checked.status === 'ready' && checked.afterMs).toBeGreaterThan(Date.now() + 3 * minute);
});
