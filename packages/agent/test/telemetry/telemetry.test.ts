// @module-tag ci
import { createSocket } from 'node:dgram';
import { createServer, type Socket } from 'node:net';
import { hostname } from 'node:os';
import { afterEach, describe, expect, test } from 'vitest';
import { Telemetry, type TelemetryParts } from '../../src/telemetry/telemetry.js';
import { eventually } from '../running.js';
import { supervise } from '../system/strict-supervise.js';

const cleanups: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});

interface Server {
  readonly address: string;
  received: string;
}

function statsd(): Promise<Server> {
  const socket = createSocket('udp4');
  const server = { address: '', received: '' };
  socket.on('message', (bytes) => {
    expect(bytes.length).toBeLessThanOrEqual(1_232);
    server.received += bytes.toString();
  });
  cleanups.push(() => socket.close());
  return new Promise((resolve) => {
    socket.bind(0, '127.0.0.1', () => {
      server.address = `127.0.0.1:${socket.address().port}`;
      resolve(server);
    });
  });
}

async function statsite(port = 0): Promise<Server & { stop(): Promise<void> }> {
  const sockets = new Set<Socket>();
  const listener = createServer((socket) => {
    sockets.add(socket);
    socket.on('error', () => {});
    socket.setEncoding('utf8').on('data', (text: string) => (server.received += text));
  });
  await new Promise<void>((resolve) => listener.listen(port, '127.0.0.1', resolve));
  const at = listener.address();
  const server = {
    address: `127.0.0.1:${typeof at === 'object' ? at?.port : ''}`,
    received: '',
    stop: async () => {
      for (const socket of sockets) socket.destroy();
      await new Promise((resolve) => listener.close(resolve));
    },
  };
  cleanups.push(() => server.stop());
  return server;
}

function start(config: Partial<TelemetryParts['config']>, said: string[] = []): Telemetry {
  const telemetry = new Telemetry({
    supervise,
    config: { statsdAddr: undefined, statsiteAddr: undefined, ...config },
    readEngine: async () => [
      { type: 'gauge', name: 'memberlist.health.score', value: 0 },
      { type: 'gauge', name: 'lost_peers', value: 0 },
    ],
    log: (level, text) => said.push(`${level} ${text}`),
  });
  cleanups.push(() => telemetry.stop());
  return telemetry;
}

describe('telemetry', () => {
  test('is sent to both servers, with the host name in gauges', async () => {
    const udp = await statsd();
    const tcp = await statsite();
    const telemetry = start({ statsdAddr: udp.address, statsiteAddr: tcp.address });

    await eventually(() => {
      telemetry.metrics.add('agent.ipc.accept');
      telemetry.metrics.add('agent.invoke', 12.5, 'true a:b c.d');
      return [udp, tcp].every(({ received }) => received.includes('true_a_b_c.d:12.500000|ms\n'));
    });

    for (const { received } of [udp, tcp]) {
      expect(received).toMatch(/^serf-agent\.agent\.ipc\.accept:\d+\.000000\|c$/m);
      expect(received).toContain(`serf-agent.${hostname()}.memberlist.health.score:0.000000|g\n`);
      expect(received).toMatch(/\.runtime\.alloc_bytes:\d+\.000000\|g$/m);
      expect(received).toContain(`serf-agent.${hostname()}.lost_peers:0.000000|g\n`);
    }
  });

  test('a lost connection to a server is logged once and reestablished', async () => {
    const said: string[] = [];
    const first = await statsite();
    const telemetry = start({ statsiteAddr: first.address }, said);
    const sendsTo = (server: Server) =>
      eventually(() => {
        telemetry.metrics.add('agent.ipc.accept');
        return server.received.includes('serf-agent.agent.ipc.accept:');
      });
    await sendsTo(first);

    await first.stop();
    await eventually(() => said.length > 0);
    await sendsTo(await statsite(Number(first.address.split(':')[1])));

    expect(said).toEqual([
      expect.stringMatching(
        /^WARN agent: Failed to send metrics to statsite at 127\.0\.0\.1:\d+: /,
      ),
    ]);
  });

  test.each(['nonsense', '127.0.0.1:0', '127.0.0.1:http', 'no.such.host.invalid:1'])(
    'an address such as %s is logged',
    async (address) => {
      const said: string[] = [];

      start({ statsdAddr: address, statsiteAddr: address }, said);
      await eventually(() => said.length === 2);

      expect(said.every((line) => line.includes(` at ${address}: `))).toBe(true);
    },
  );

  test('is readable without a server', async () => {
    const telemetry = start({});
    telemetry.metrics.add('agent.ipc.accept');

    expect(await telemetry.dump()).toMatch(/^agent\.ipc\.accept: 1\n.*^lost_peers: 0\n/ms);
  });

  test('does not fail after the engine has stopped', async () => {
    const udp = await statsd();
    const telemetry = new Telemetry({
      supervise,
      config: { statsdAddr: udp.address, statsiteAddr: undefined },
      readEngine: () => Promise.reject(new Error('the node is shut down')),
      log: () => {},
    });
    telemetry.metrics.add('agent.ipc.accept');

    await new Promise((resolve) => setTimeout(resolve, 1_200));
    telemetry.stop();
    telemetry.stop();

    expect(udp.received).toBe('');
  });
});
