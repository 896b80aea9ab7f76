import { describe, expect, test, vi } from 'vitest';
import { maintenanceLimits, type NodeCommand } from '../../src/maintenance/command.js';
import { RecordTable } from '../../src/maintenance/record-table.js';
import { ada, command, hour, minute, run, second, VirtualCluster } from './virtual-cluster.js';

describe('maintenance', () => {
  test('expires automatically, and can be extended', async () => {
    const cluster = await VirtualCluster.start(2);
    await cluster.web(1).submit(command('start', 'web-2', { forMs: minute }));
    await run(50 * second);
    await cluster.web(1).submit(command('start', 'web-2', { forMs: minute }));

    await run(50 * second);
    expect(cluster.web(2).isDrained).toBe(true);
    await run(20 * second);
    expect(cluster.nodes.flatMap(({ records }) => records)).toEqual([]);
  });

  test('can be ended after it was started while all clocks were a day ahead', async () => {
    const cluster = await VirtualCluster.start(2);
    vi.setSystemTime(Date.now() + 24 * hour);
    await cluster.web(1).submit(command('start', 'web-2'));
    vi.setSystemTime(Date.now() - 24 * hour);
    expect(cluster.web(2).isDrained).toBe(true);

    expect(await cluster.web(1).submit(command('end', 'web-2'))).toMatchObject({ status: 'done' });

    expect(cluster.web(2).isDrained).toBe(false);
  });

  test('survives a restart of all nodes', async () => {
    const cluster = await VirtualCluster.start(2);
    await cluster.web(1).submit(command('start', 'web-2'));
    for (const node of cluster.nodes) node.stop();

    await cluster.web(2).start();

    expect(cluster.web(2).isDrained).toBe(true);
  });

  test('reaches a node that was offline, and one that joins later', async () => {
    const cluster = await VirtualCluster.start(4);
    cluster.web(2).stop();
    cluster.web(3).stop();
    cluster.web(4).isMute = true;

    expect(await cluster.web(1).submit(command('start', 'web-2'))).toEqual({
      status: 'done',
      storedOn: 1,
      problems: [],
      unreached: ['web-3', 'web-4'],
    });
    await cluster.web(2).start();
    await run(second);
    expect(cluster.web(2).isDrained).toBe(true);
    const late = await cluster.add('web-5');
    await run(second);
    expect(late.records).toEqual(['maintenance web-2']);
  });

  test('reaches a live node that has missed it', async () => {
    const cluster = await VirtualCluster.start(2);
    await cluster.web(1).receive(command('start', 'web-2'));

    await run(20 * second);

    expect(cluster.web(2).isDrained).toBe(true);
  });

  test('drains a node with a full disk, says so, and is saved when there is room', async () => {
    const cluster = await VirtualCluster.start(2);
    const full = cluster.web(2);
    full.isDiskFull = true;

    expect(await cluster.web(1).submit(command('start', 'web-2'))).toMatchObject({
      isDrained: true,
      problems: [{ node: 'web-2', reason: 'cannot write records: no space left' }],
    });
    full.isDiskFull = false;
    await run(20 * second);
    expect(full.disk).toContain('maintenance');
  });

  test('a misspelled name, or ending maintenance that is not in effect, is refused', async () => {
    const one = (await VirtualCluster.start(1)).web(1);

    expect(await one.submit(command('start', 'web1'))).toMatchObject({
      reason: 'the cluster has no node "web1" (did you mean "web-1"?)',
    });
    expect(await one.submit(command('end', 'web-1'))).toMatchObject({
      reason: 'web-1 is not in maintenance',
    });
  });

  test('there is no traffic without records, nor after the last one is too old to matter', async () => {
    const cluster = await VirtualCluster.start(3);
    await run(hour);
    expect(cluster.messages).toBe(0);

    await cluster.web(1).submit(command('start', 'web-2'));
    vi.setSystemTime(Date.now() + maintenanceLimits.durationMs + minute);
    await run(minute);
    cluster.messages = 0;
    await run(hour);
    expect(cluster.messages).toBe(0);
  });

  test('a replayed command does not revive maintenance that has ended, even after a restart', async () => {
    const cluster = await VirtualCluster.start(3);
    const start = command('start', 'web-2');
    await cluster.web(1).submit(start);
    cluster.web(3).stop();
    await cluster.web(1).submit(command('end', 'web-2'));
    cluster.web(2).stop();
    await cluster.web(2).start();

    expect(await cluster.web(2).receive(start)).toMatchObject({ status: 'refused' });
    expect(await cluster.web(1).submit(start)).toMatchObject({ status: 'refused' });
    await cluster.web(3).start();
    await run(minute);
    expect(cluster.nodes.flatMap(({ records }) => records)).toEqual([]);
  });

  test('a full table evicts its oldest record, and does not accept it again', () => {
    const table = new RecordTable();
    const endAt = (atMs: number): NodeCommand => ({
      verb: 'end',
      id: `${atMs}`,
      text: '',
      node: `node-${atMs}`,
      atMs,
      allowDowntime: false,
      claimedBy: '',
    });
    for (let atMs = 1; atMs <= maintenanceLimits.records + 1; atMs += 1)
      table.put({ command: endAt(atMs), by: ada.name });

    expect(table.all).toHaveLength(maintenanceLimits.records);
    expect(table.standingOf(endAt(1), 0)).toBe('outdated');
    expect(table.standingOf(endAt(2), 0)).toBe('known');
  });
});

describe('retirement', () => {
  test('a live node is drained, leaves, and is pruned', async () => {
    const cluster = await VirtualCluster.start(2);

    expect(await cluster.web(1).submit(command('retire', 'web-2'))).toMatchObject({
      isDrained: true,
    });
    expect(cluster.web(2).status).toBe('alive');
    await run(10 * second);
    expect(cluster.web(2).status).toBe('pruned');
  });

  test('a node that was offline is pruned immediately, and leaves when it returns', async () => {
    const cluster = await VirtualCluster.start(2);
    cluster.web(2).stop();
    await cluster.web(1).submit(command('retire', 'web-2'));
    expect(cluster.web(2).status).toBe('pruned');

    await run(hour);
    await cluster.web(2).start();
    await run(10 * second);

    expect(cluster.web(2).status).toBe('pruned');
  });

  test('a new machine with the same name counts on all nodes, inherits no maintenance, and can itself be retired', async () => {
    const cluster = await VirtualCluster.start(3);
    const two = cluster.web(2);
    await cluster.web(1).submit(command('start', 'web-2'));
    const retirement = command('retire', 'web-2');
    await cluster.web(1).submit(retirement);
    await run(minute);
    cluster.web(3).stop();

    two.disk = undefined;
    await two.start();
    await run(minute);
    await cluster.web(3).start();
    await run(minute);
    for (const node of cluster.nodes) await node.receive(retirement);
    await run(minute);
    expect(cluster.nodes.flatMap(({ records }) => records)).toEqual([]);

    await cluster.web(1).submit(command('retire', 'web-2'));
    await run(10 * second);
    expect(two.status).toBe('pruned');
  });
});
