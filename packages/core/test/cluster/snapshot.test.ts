import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Cluster, type ClusterOptions } from '../../src/cluster/cluster.js';
import { logInto } from './log-lines.js';

// These tests use real sockets and files. They run without a worker thread, so that nodes start
// faster.

const soon = { timeout: 20_000, interval: 20 };

let dir: string;
let snapshotFile: string;
const started: Cluster[] = [];
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'snapshot-'));
  snapshotFile = join(dir, 'serf.snapshot');
});
afterEach(async () => {
  await Promise.all(started.splice(0).map((cluster) => cluster.shutdown()));
  await rm(dir, { recursive: true, force: true });
});

interface Received {
  readonly lines: string[];
  readonly events: string[];
}

async function start(node: string, options: ClusterOptions = {}): Promise<Cluster & Received> {
  const received: Received = { lines: [], events: [] };
  const cluster = await Cluster.start({
    node,
    bind: '127.0.0.1:0',
    profile: 'local',
    thread: false,
    logger: logInto(received.lines),
    onEvent: (event) => event.type === 'user' && received.events.push(event.name),
    ...options,
  });
  started.push(cluster);
  return Object.assign(cluster, received);
}

const addressOf = ({ bind }: Cluster) => `127.0.0.1:${bind.port}`;
const names = ({ members }: Cluster) =>
  members
    .filter(({ status }) => status === 'alive')
    .map(({ name }) => name)
    .sort();
const linesOf = async () => (await readFile(snapshotFile, 'utf8')).split('\n').slice(0, -1);

test.each([1, 20_000])(
  'a node rejoins even if a power failure left %i zero bytes before its peer’s record',
  async (count) => {
    const beta = await start('beta');
    const zeros = '\0'.repeat(count);
    await writeFile(
      snapshotFile,
      `clock: 1\nevent-clock: 9${zeros}alive: beta ${addressOf(beta)}\n`,
    );

    const alpha = await start('alpha', { snapshotFile });

    await vi.waitFor(() => expect(names(alpha)).toEqual(['alpha', 'beta']), soon);
    expect(alpha.lines.join('\n')).toContain('Unrecognized snapshot line: event-clock: 9');
  },
);

test('after a restart, a node rejoins its cluster and receives no event twice', async () => {
  const beta = await start('beta');
  const first = await start('alpha', { snapshotFile, join: [addressOf(beta)] });
  await beta.event('one');
  await vi.waitFor(() => expect(first.events).toEqual(['one']), soon);
  await first.shutdown();
  await beta.event('missed');

  const again = await start('alpha', { snapshotFile, bind: addressOf(first) });
  await vi.waitFor(() => expect(names(again)).toEqual(['alpha', 'beta']), soon);
  await beta.event('two');

  await vi.waitFor(() => expect(again.events).toContain('two'), soon);
  expect(again.events).toEqual(['missed', 'two']);
  const who = `beta: ${addressOf(beta)}`;
  expect(again.lines).toContain(`info serf: Attempting re-join to previously known node: ${who}`);
  const rejoined = `info serf: Re-joined to previously known node: ${who}`;
  await vi.waitFor(() => expect(again.lines).toContain(rejoined), soon);
  expect(await again.stats()).toMatchObject({ snapshot_errors: '0', snapshot_compactions: '0' });
});

test('after a leave, a node rejoins only with rejoinAfterLeave', async () => {
  const beta = await start('beta');
  const options = { snapshotFile, rejoinAfterLeave: true };
  const first = await start('alpha', { ...options, join: [addressOf(beta)] });
  await first.leave();
  await first.shutdown();
  expect(await linesOf()).toEqual(
    expect.arrayContaining(['alive: beta '.concat(addressOf(beta)), 'leave']),
  );

  const again = await start('alpha', { ...options, bind: addressOf(first) });
  await vi.waitFor(() => expect(names(again)).toEqual(['alpha', 'beta']), soon);
  expect(again.lines).toContain('info serf: Ignoring previous leave in snapshot');
  await again.leave();
  await again.shutdown();

  const alone = await start('alpha', { snapshotFile, bind: addressOf(first) });
  await new Promise((resolve) => setTimeout(resolve, 1_500));
  expect(names(alone)).toEqual(['alpha']);
  expect(alone.lines.filter((line) => line.includes('re-join'))).toEqual([]);
});

test('when no previous member answers, one line is logged', async () => {
  await writeFile(snapshotFile, 'alive: alpha 127.0.0.1:1\nalive: gone 127.0.0.1:1\n');

  const alpha = await start('alpha', { snapshotFile });

  await vi.waitFor(
    () => expect(alpha.lines).toContain('warn serf: Failed to re-join any previously known node'),
    soon,
  );
  expect(alpha.lines).not.toContain('previously known node: alpha');
});

test("startup fails with Serf's message if the snapshot cannot be opened", async () => {
  const nowhere = join(dir, 'none', 'serf.snapshot');

  await expect(start('alpha', { snapshotFile: nowhere })).rejects.toMatchObject({
    code: 'BAD_SNAPSHOT',
    message: `Failed to setup snapshot: failed to open snapshot: open ${nowhere}: no such file or directory`,
  });
});
