import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test, vi } from 'vitest';
import { AddressError } from '../../src/common/host-port.js';
import { readKeyringFile } from '../../src/engine/files/keyring-file.js';
import { type Core, Shell, type ShellOptions } from '../../src/engine/shell.js';
import { ConnectionError } from '../../src/net/connection.js';
import type { SerfInput } from '../../src/serf/input.js';
import type { SerfOutput } from '../../src/serf/output.js';
import { Metrics } from '../../src/swim/metrics.js';
import { nodeMetrics } from '../../src/swim/node-metrics.js';
import { Keyring } from '../../src/wire/keyring.js';
import { encodeMessage } from '../../src/wire/message-codec.js';
import type { Ping } from '../../src/wire/messages.js';
import { Networks } from '../../src/wire/networks.js';
import { openPacket, type PacketSeal, sealPacket } from '../../src/wire/packet.js';
import { FakeConnection, RecorderWorld, remote, settled } from './recorder-world.js';

const plain: PacketSeal = {
  compression: false,
  keyring: undefined,
  label: '',
  verifyIncoming: true,
  verifyOutgoing: true,
};

const ping: Ping = {
  type: 'ping',
  sequence: 7,
  node: 'me',
  sourceAddress: undefined,
  sourcePort: 0,
  sourceNode: '',
};

/** A fake core that records its inputs and returns the outputs that the test prepared. */
class FakeCore implements Core {
  readonly metrics = new Metrics(nodeMetrics);
  readonly inputs: { input: SerfInput; nowMs: number }[] = [];
  readonly answers: SerfOutput[][] = [];

  handle(input: SerfInput, nowMs: number): SerfOutput[] {
    this.inputs.push({ input, nowMs });
    return this.answers.shift() ?? [];
  }
}

function setUp(options: Partial<ShellOptions> = {}) {
  const world = new RecorderWorld();
  const core = new FakeCore();
  const failures: unknown[] = [];
  const shell = new Shell(
    {
      node: 'me',
      own: () => ({ host: '10.0.0.1', port: 7946 }),
      streamTimeoutMs: 5_000,
      seal: plain,
      allowedSources: undefined,
      keyringFile: undefined,
      nameAt: () => undefined,
      member: () => undefined,
      isTserf: () => false,
      ...options,
    },
    core,
    world,
    (error) => failures.push(error),
  );
  /**
   * Makes the fake core return these outputs, and feeds it an input so that the shell executes
   * them.
   */
  const perform = (...outputs: SerfOutput[]) => {
    core.answers.push(outputs);
    shell.feed({ type: 'start' });
  };
  return { world, core, shell, failures, perform };
}

test("a packet's messages reach the core in order, with the packet's timestamp", () => {
  const { shell, core } = setUp();
  const second = { ...ping, sequence: 8 };

  shell.receivePacket(sealPacket([ping, second].map(encodeMessage), true, plain), remote);

  expect(core.inputs).toEqual([
    { input: { type: 'message', message: ping, from: remote, via: 'packet' }, nowMs: 1_000 },
    { input: { type: 'message', message: second, from: remote, via: 'packet' }, nowMs: 1_000 },
  ]);
});

test('an invalid message in a packet is counted, and the others are handled', () => {
  const { shell, core, world } = setUp();
  const parts = [encodeMessage(ping), Uint8Array.of(99, 1), encodeMessage(ping)];

  shell.receivePacket(sealPacket(parts, false, plain), remote);

  expect(core.inputs).toHaveLength(2);
  expect(core.metrics.total('refused_packet', 'UNKNOWN_TYPE')).toBe(1);
  expect(world.lines).toEqual([
    expect.stringMatching(/^ERR memberlist: packet refused: .* from=10\.0\.0\.9:7946$/),
  ]);
});

test('packets with another label or without encryption are counted and dropped', () => {
  const { shell, core } = setUp({ seal: { ...plain, label: 'mine' } });

  shell.receivePacket(sealPacket([encodeMessage(ping)], false, plain), remote);
  shell.receivePacket(
    sealPacket([encodeMessage(ping)], false, { ...plain, label: 'yours' }),
    remote,
  );
  shell.receivePacket(
    sealPacket([encodeMessage(ping)], false, { ...plain, label: 'mine' }),
    remote,
  );

  expect(core.inputs).toHaveLength(1);
  expect(core.metrics.total('refused_packet', 'WRONG_LABEL')).toBe(2);
});

test('packets and streams from other networks are dropped unread', () => {
  const { shell, core } = setUp({ allowedSources: new Networks(['192.168.0.0/16']) });
  const connection = new FakeConnection();

  shell.receivePacket(encodeMessage(ping), remote);
  shell.receiveStream(connection);
  shell.receivePacket(encodeMessage(ping), { host: '192.168.0.1', port: 1 });

  expect(core.inputs).toHaveLength(1);
  expect(connection.ending).toBe('destroyed');
  expect(core.metrics.total('refused_source')).toBe(2);
});

test("the core's packets are sealed", () => {
  const seal = { ...plain, label: 'mine' };
  const { world, perform } = setUp({ seal });
  const part = encodeMessage(ping);

  perform({ type: 'packet', to: remote, parts: [part, part], checksum: true, probe: undefined });

  expect(world.packets).toHaveLength(1);
  expect(world.packets[0]?.to).toEqual(remote);
  expect(openPacket(world.packets[0]?.packet ?? part, seal).parts).toEqual([part, part]);
});

test('identical messages to several members are sealed only once', () => {
  const { world, perform } = setUp();
  const parts = [encodeMessage(ping), encodeMessage(ping)];
  const packet = { type: 'packet', to: remote, checksum: true, probe: undefined } as const;

  perform({ ...packet, parts }, { ...packet, parts }, { ...packet, parts: [...parts] });

  const [one, same, other] = world.packets.map((each) => each.packet);
  expect(same).toBe(one);
  expect(other).not.toBe(one);
  expect(other).toEqual(one);
});

test('the core is informed only about probes that could not be sent', () => {
  const { world, core, perform } = setUp();
  const packet = {
    type: 'packet',
    to: remote,
    parts: [encodeMessage(ping)],
    checksum: false,
  } as const;
  world.sendFailure = Object.assign(new Error('no'), { code: 'ENETUNREACH' });

  perform({ ...packet, probe: undefined }, { ...packet, probe: 7 });

  expect(core.inputs.slice(1).map(({ input }) => input)).toEqual([
    { type: 'sendFailed', sequence: 7 },
  ]);
  expect(world.lines).toEqual([
    'ERR memberlist: Failed to send UDP ping to 10.0.0.9:7946: network is unreachable',
  ]);
});

test('a member with another IP version is explained once', () => {
  const { world, perform } = setUp();
  const to = { host: 'fd00::9', port: 7946 };
  const packet = { type: 'packet', to, parts: [encodeMessage(ping)], checksum: false } as const;
  world.sendFailure = Object.assign(new Error('no'), { code: 'ENETUNREACH' });

  perform({ ...packet, probe: 7 }, { ...packet, probe: 8 });

  expect(world.lines).toEqual([
    expect.stringContaining('This node has an IPv4 address and that member an IPv6 one'),
  ]);
});

test('a due timer reaches the core with the current time', () => {
  const { world, core, perform } = setUp();

  perform({ type: 'schedule', timer: { type: 'reapTick' }, atMs: 1_500 });
  world.now = 1_777;
  world.timers[0]?.run();

  expect(world.timers[0]?.atMs).toBe(1_500);
  expect(core.inputs[1]).toEqual({
    input: { type: 'timer', timer: { type: 'reapTick' } },
    nowMs: 1_777,
  });
});

test('payloads are passed to the other thread without their datagram, and deadlines as wall-clock times', () => {
  const { world, perform } = setUp();
  const payload = new Uint8Array(1_400).fill(9).subarray(10, 14);
  const query = { type: 'query', query: 5, ltime: 2, id: 77, name: 'load', from: 'a' } as const;

  perform(
    { type: 'event', event: { type: 'user', ltime: 1, name: 'x', payload, coalesce: true } },
    { type: 'event', event: { ...query, payload, deadlineMs: 4_200 } },
    { type: 'queryStarted', request: 8, deadlineMs: 1_250 },
    { type: 'queryAck', request: 8, from: 'a' },
    { type: 'queryResponse', request: 8, from: 'a', payload },
    { type: 'queryDone', request: 8, acks: 1, responses: 1, early: true },
  );

  const own = Uint8Array.of(9, 9, 9, 9);
  expect(world.notices).toEqual([
    { type: 'event', event: { type: 'user', ltime: 1, name: 'x', payload: own, coalesce: true } },
    { type: 'event', event: { ...query, payload: own, deadline: 1_700_000_004_200 } },
    { type: 'queryStarted', request: 8, deadline: 1_700_000_001_250 },
    { type: 'queryAck', request: 8, from: 'a' },
    { type: 'queryResponse', request: 8, from: 'a', payload: own },
    { type: 'queryDone', request: 8, acks: 1, responses: 1, early: true },
  ]);
  for (const notice of world.notices) {
    const data = notice.type === 'event' ? notice.event : notice;
    if ('payload' in data) expect(data.payload?.buffer.byteLength).toBe(4);
  }
});

test('the result of a key change completes its request, and a lost name conflict is reported', () => {
  const { world, perform } = setUp();
  const report = {
    numNodes: 2,
    numResponses: 2,
    numErrors: 1,
    messages: new Map([['b', 'no']]),
    keys: new Map<string, number>(),
    primaryKeys: new Map<string, number>(),
  };

  perform({ type: 'keysDone', request: 3, report }, { type: 'conflictLost' });

  expect(world.notices).toEqual([
    { type: 'done', request: 3, result: { type: 'keys', report } },
    { type: 'conflictLost' },
  ]);
});

test('changed keys are used from the next message on, and written to the file', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'tserf-shell-'));
  const first = new Uint8Array(16).fill(1);
  const second = new Uint8Array(16).fill(2);
  const keyringFile = join(dir, 'keyring');
  const sealOf = (key: Uint8Array) => ({ ...plain, keyring: new Keyring([], key) });
  const { shell, core, world, perform } = setUp({ seal: sealOf(first), keyringFile });
  const message = encodeMessage(ping);
  const packet = { type: 'packet', to: remote, parts: [message], checksum: false } as const;

  shell.receivePacket(sealPacket([message], false, sealOf(second)), remote);
  expect(core.inputs).toHaveLength(0);
  perform(
    { type: 'keyringChanged', keys: [second, first], change: 4 },
    { ...packet, probe: undefined },
  );
  core.inputs.length = 0;
  for (const key of [first, second]) {
    shell.receivePacket(sealPacket([message], false, sealOf(key)), remote);
  }
  await vi.waitFor(() => expect(core.inputs).toHaveLength(3), 15_000);
  await shell.close();

  expect(core.inputs.map(({ input }) => input.type)).toEqual([
    'message',
    'message',
    'keyringSaved',
  ]);
  expect(core.inputs[2]?.input).toEqual({ type: 'keyringSaved', change: 4, error: undefined });
  expect(openPacket(world.packets[0]?.packet ?? message, sealOf(second)).parts).toEqual([message]);
  expect((await readKeyringFile(keyringFile)).keys).toEqual([second, first]);
  expect(shell.keyStats()).toEqual({ isolated: 'false' });
  expect(core.metrics.read()).toContainEqual(
    expect.objectContaining({ name: 'encryption_failures', sum: 1 }),
  );
  await rm(dir, { recursive: true });
});

test('a node without keys has no encryption statistics', () => {
  expect(setUp().shell.keyStats()).toEqual({});
});

test('a failed request completes with its error', () => {
  const { world, perform } = setUp();

  perform(
    { type: 'done', request: 3, error: undefined },
    { type: 'done', request: 4, error: 'Leave already in progress' },
  );

  expect(world.notices).toEqual([
    { type: 'done', request: 3, result: { type: 'ok' } },
    { type: 'done', request: 4, result: { type: 'error', message: 'Leave already in progress' } },
  ]);
});

test('a failed background push/pull is logged, as an error only if it is unexpected', async () => {
  const { world, failures, perform } = setUp();
  world.connection = new ConnectionError('dial tcp 10.0.0.9:7946: i/o timeout');

  perform(
    { type: 'pushPull', to: remote, node: 'n9', join: false },
    { type: 'pushPull', to: remote, node: 'n9', join: true },
    { type: 'pushPull', to: remote, node: 'n8', join: false, isSuspect: true },
  );
  await settled();

  expect(failures).toEqual([]);
  expect(world.dialed[0]).toEqual({ to: remote, timeoutMs: 5_000 });
  expect(world.lines).toEqual([
    'DEBUG memberlist: Initiating push/pull sync with: n9 10.0.0.9:7946',
    'DEBUG memberlist: Initiating push/pull sync with: n8 10.0.0.9:7946',
    'ERR memberlist: Push/Pull with n9 failed: dial tcp 10.0.0.9:7946: i/o timeout',
    'DEBUG memberlist: failed to join 10.0.0.9:7946: dial tcp 10.0.0.9:7946: i/o timeout',
    'DEBUG memberlist: Push/Pull with n8 failed: dial tcp 10.0.0.9:7946: i/o timeout',
  ]);
});

test('an internal error in background work is passed to the `failed` callback', async () => {
  const { world, failures, perform } = setUp();
  const bug = new TypeError('a bug');
  world.connection = bug;

  perform({ type: 'pushPull', to: remote, node: 'n9', join: false });
  await settled();

  expect(failures).toEqual([bug]);
});

describe('a seed', () => {
  const address = 'seeds.example:7946';

  test('is resolved, and the core gets the addresses', async () => {
    const { world, core, perform } = setUp();
    world.found = [remote];

    perform({ type: 'lookUp', address });
    await settled();

    expect(core.inputs.at(-1)?.input).toEqual({ type: 'seedFound', address, endpoints: [remote] });
  });

  test('that cannot be resolved is reported to the core and logged at DEBUG level', async () => {
    const { world, core, failures, perform } = setUp();
    world.found = new AddressError('lookup seeds.example: no such host');

    perform({ type: 'lookUp', address });
    await settled();

    expect(core.inputs.at(-1)?.input).toEqual({ type: 'seedFound', address, endpoints: undefined });
    expect(world.lines).toEqual([
      'DEBUG memberlist: failed to resolve seeds.example:7946: lookup seeds.example: no such host',
    ]);
    expect(failures).toEqual([]);
  });

  test('that does not respond is not reported as reached', async () => {
    const { world, core, failures, perform } = setUp();
    world.connection = new ConnectionError('dial tcp: connection refused');

    perform({ type: 'contact', to: remote, replay: true });
    await settled();

    expect(world.dialed).toEqual([{ to: remote, timeoutMs: 5_000 }]);
    expect(core.inputs.map(({ input }) => input.type)).not.toContain('seedReached');
    expect(failures).toEqual([]);
  });
});
