// @module-tag ci
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { Cluster, type ClusterOptions } from '@tserf/core';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { eventually } from '../harness/eventually.ts';
import { freePort } from '../harness/ports.ts';
import { Running } from '../harness/processes.ts';

/** Longer than a test may take, so that a request can't pass by timing out. */
const long = { timeoutMs: 3_600_000 };
const patience = { withinMs: 60_000 };

/** Without probes and the crash watch, only the calls themselves can notice a fault. */
async function start(node: string, options: ClusterOptions = {}): Promise<Cluster> {
  const quiet = { crashWatch: false, swim: { probeIntervalMs: 3_600_000 } };
  const member = await Cluster.start({ node, bind: '127.0.0.1:0', ...quiet, ...options });
  onTestFinished(() => member.shutdown());
  return member;
}

describe('with a responder in another process', () => {
  async function startPair(limit = 'true') {
    const caller = await start('caller');
    const fixture = fileURLToPath(new URL('fixtures/responder.mjs', import.meta.url));
    const command = [fixture, `${await freePort()}`, `127.0.0.1:${caller.bind.port}`];
    const responder = new Running('sh', [
      '-c',
      `${limit}; exec "$0" "$@"`,
      process.execPath,
      ...command,
    ]);
    onTestFinished(() => responder.kill());
    await responder.printed(/ready/);
    await eventually(() => expect(caller.member('responder')).toBeDefined(), patience);
    return { caller, responder };
  }

  test('a call fails as soon as that process ends', async () => {
    const { caller } = await startPair();

    await expect(caller.request('responder', 'exit', '', long)).rejects.toMatchObject({
      code: 'UNREACHABLE',
      mayHaveRun: true,
    });
  });

  test('a call that expired while the process was stopped is skipped, and a later one is not', async () => {
    const { caller, responder } = await startPair();
    await caller.request('responder', 'note', 'first', long);
    responder.signal('SIGSTOP');
    // The caller is gone before it can cancel the call, which only the receiver's stall gives away.
    const hasty = await start('hasty', { join: [`127.0.0.1:${caller.bind.port}`] });
    const expired = hasty.request('responder', 'note', 'expired', { timeoutMs: 1_000 });
    await Promise.allSettled([expired, sleep(500).then(() => hasty.shutdown())]);
    await sleep(1_500);
    const fresh = caller.request('responder', 'note', 'fresh', long);

    responder.signal('SIGCONT');
    await fresh;
    await sleep(1_200);

    expect(responder.stdout.match(/(?<=noted )\w+/g)).toEqual(['first', 'fresh']);
  });

  test('a process without file descriptors says so, and is unfit', async () => {
    const { caller, responder } = await startPair('ulimit -n 200');

    caller.request('responder', 'leak').catch(() => undefined);

    await responder.printed(/unfit, because its process has run out of file descriptors/);
    await eventually(
      () => expect(caller.member('responder')?.tags).toEqual({ unfit: 'starved' }),
      patience,
    );
  });
});

describe('with a member behind a proxy', () => {
  /** Starts `far`, which advertises a proxy, and `near`, which has joined it. */
  async function startPair(options: ClusterOptions = {}) {
    const port = await freePort();
    const proxyPort = await freePort();
    const proxy = await startProxy(proxyPort, port);
    const advertise = `127.0.0.1:${proxyPort}`;
    const far = await start('far', { ...options, bind: `127.0.0.1:${port}`, advertise });
    const near = await start('near', { ...options, join: [advertise] });
    await eventually(() => expect(far.member('near')).toBeDefined(), patience);
    return { far, near, proxy };
  }

  test('a response arrives although the proxy refuses its connection', async () => {
    const { far, near, proxy } = await startPair();
    near.onRequest('get', () => 'x');
    proxy.refusals = 2;

    expect((await far.request('near', 'get', '', long)).text).toBe('x');
    expect(proxy.refusals).toBe(0);
  });

  test('a call runs once, and is answered, although its connection breaks', async () => {
    const { far, near, proxy } = await startPair();
    const respond = vi.fn(() => {
      proxy.reset();
      return sleep(500, 'x');
    });
    far.onRequest('get', respond);

    expect((await near.request('far', 'get', '', long)).text).toBe('x');
    expect(respond).toHaveBeenCalledOnce();
  });

  test('a stream is whole although its connection breaks again and again', async () => {
    const { far, near, proxy } = await startPair();
    near.onRequest('count', async function* () {
      for (let index = 0; index < 1_000; index += 1) yield `${index}`.padEnd(20_000);
    });

    const numbers: number[] = [];
    for await (const { text } of far.requestStream('near', 'count', '', long))
      if (numbers.push(Number(text)) % 100 === 0) proxy.reset();

    expect(numbers).toEqual(Array.from({ length: 1_000 }, (_, index) => index));
  });

  test('replies overtake the large calls that are under way', async () => {
    const { far, near, proxy } = await startPair();
    const upload = vi.fn();
    far.onRequest('upload', upload);
    near.onRequest('get', () => 'x');
    proxy.bytesPerMs = 20;
    for (let count = 0; count < 40; count += 1)
      near.request('far', 'upload', new Uint8Array(59_000), long).catch(() => undefined);

    expect((await far.request('near', 'get', '', long)).text).toBe('x');
    expect(upload.mock.calls.length).toBeLessThan(20);
  });

  test('responses under way arrive although their key is removed', async () => {
    const [oldKey = '', newKey = ''] = [1, 2].map((byte) =>
      Buffer.alloc(32, byte).toString('base64'),
    );
    const logger = { debug() {}, info() {}, warn() {}, error: vi.fn() };
    const { far, near, proxy } = await startPair({ encryptionKey: oldKey, logger });
    const respond = vi.fn(() => new Uint8Array(2 ** 20));
    near.onRequest('get', respond);
    proxy.bytesPerMs = 50;
    const response = far.request('near', 'get', '', long);
    await eventually(() => expect(respond).toHaveBeenCalled(), patience);

    await far.installKey(newKey);
    await far.useKey(newKey);
    await far.removeKey(oldKey);
    proxy.bytesPerMs = Number.POSITIVE_INFINITY;

    expect((await response).payload?.length).toBe(2 ** 20);
    expect(logger.error).toHaveBeenCalledWith(expect.stringContaining('no installed key'));
  });
});

/** Forwards packets and streams. `bytesPerMs` limits what each stream carries toward the member. */
async function startProxy(port: number, memberPort: number) {
  const sockets = new Set<Socket>();
  const proxy = {
    refusals: 0,
    bytesPerMs: Number.POSITIVE_INFINITY,
    reset(): void {
      for (const socket of sockets) socket.resetAndDestroy();
      sockets.clear();
    },
  };
  async function* throttled(chunks: AsyncIterable<Buffer>) {
    for await (const chunk of chunks) {
      if (proxy.bytesPerMs < Number.POSITIVE_INFINITY) await sleep(chunk.length / proxy.bytesPerMs);
      yield chunk;
    }
  }
  const server = createServer((socket) => {
    if (proxy.refusals > 0) {
      proxy.refusals -= 1;
      socket.resetAndDestroy();
      return;
    }
    const member = connect(memberPort, '127.0.0.1');
    sockets.add(socket.once('close', () => sockets.delete(socket)));
    void Promise.allSettled([pipeline(socket, throttled, member), pipeline(member, socket)]);
  });
  const packets = createSocket('udp4', (packet) => packets.send(packet, memberPort, '127.0.0.1'));
  await once(server.listen(port, '127.0.0.1'), 'listening');
  await once(packets.bind(port, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.close();
    packets.close();
  });
  return proxy;
}
