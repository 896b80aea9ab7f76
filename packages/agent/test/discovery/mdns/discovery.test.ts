import { randomUUID } from 'node:crypto';
import { createSocket, type Socket } from 'node:dgram';
import { afterEach, describe, expect, test } from 'vitest';
import { type DiscoveryParts, discover } from '../../../src/discovery/mdns/discovery.js';
import { queryFor, readFoundHosts } from '../../../src/discovery/mdns/message.js';
import { defaultConfig } from '../../../src/main/config/agent-config.js';
import { loopback } from '../../loopback.js';
import { eventually } from '../../running.js';
import { supervise } from '../../system/strict-supervise.js';

const running: { stop(): void }[] = [];
afterEach(() => {
  for (const discovery of running.splice(0)) discovery.stop();
});

/** A fake agent on the loopback interface, which records the addresses that it should join. */
class Participant {
  readonly joined: string[] = [];
  readonly logged: string[] = [];
  readonly alive: { host: string; port: number }[] = [];
  refuses = false;
  discovery: { stop(): void } | undefined;
  readonly #self: { host: string; port: number };
  readonly #cluster: string;

  constructor(cluster: string, port: number) {
    this.#cluster = cluster;
    this.#self = { host: '127.0.0.1', port };
    this.alive.push(this.#self);
  }

  async start(more: Partial<DiscoveryParts['config']> = {}): Promise<void> {
    this.discovery = await discover({
      supervise,
      config: {
        ...defaultConfig,
        discover: this.#cluster,
        node: `node-${this.#self.port}`,
        bind: { host: '127.0.0.1', port: 0 },
        ...more,
      },
      self: this.#self,
      alive: () => this.alive,
      join: async (addresses) => {
        if (this.refuses) throw new Error('no agent answers');
        this.joined.push(...addresses);
        for (const address of addresses) {
          this.alive.push({ host: '127.0.0.1', port: Number(address.split(':')[1]) });
        }
        return addresses.length;
      },
      log: (level, text) => this.logged.push(`${level} ${text}`),
    });
    running.push(this.discovery);
  }
}

/** Generates a unique name, so that other clusters on this machine do not interfere. */
const newCluster = (): string => `test-${randomUUID()}`;

describe('discovery on the loopback interface', () => {
  test('finds nodes that started earlier, and joins neither itself nor a node twice', async () => {
    const cluster = newCluster();
    const first = new Participant(cluster, 1_001);
    const second = new Participant(cluster, 1_002);
    const stranger = new Participant(newCluster(), 1_003);
    await first.start();
    await stranger.start();

    await second.start();
    await eventually(() => second.joined.length > 0);

    expect(second.joined).toEqual(['127.0.0.1:1001']);
    expect(second.logged).toContain(`INFO agent: Starting mDNS listener on interface ${loopback}`);
    await eventually(() => second.logged.includes('INFO agent.mdns: Joined 1 hosts'));
    expect(stranger.joined).toEqual([]);
    expect(first.joined).toEqual([]);
  });

  test('logs that a host cannot be joined', async () => {
    const cluster = newCluster();
    const first = new Participant(cluster, 1_001);
    const second = new Participant(cluster, 1_002);
    await first.start();
    second.refuses = true;

    await second.start();

    await eventually(() =>
      second.logged.includes('ERR agent.mdns: Failed to join: no agent answers'),
    );
  });

  test('still responds to queries if both IP families are disabled for sending them, and logs that once', async () => {
    const cluster = newCluster();
    const mute = new Participant(cluster, 1_001);
    const asking = new Participant(cluster, 1_002);
    await mute.start({ mdnsInterface: undefined, mdnsDisableIPv4: true, mdnsDisableIPv6: true });

    await asking.start();
    await eventually(() => asking.joined.length > 0);

    expect(mute.logged.filter((line) => line.startsWith('ERR'))).toEqual([
      'ERR agent.mdns: Failed to poll for new hosts: Must enable at least one of IPv4 and IPv6 querying',
    ]);
    expect(mute.joined).toEqual([]);
  });

  test('survives invalid messages, and sends nothing after it is stopped', async () => {
    const cluster = newCluster();
    const participant = new Participant(cluster, 1_001);
    await participant.start();
    const asker = await loopbackSocket();
    const found: number[] = [];
    asker.on('message', (bytes) => {
      found.push(...readFoundHosts(bytes, `_serf_${cluster}._tcp.local`).map(({ port }) => port));
    });
    const ask = (bytes: Buffer) => asker.send(bytes, 5_353, '224.0.0.251');

    for (let length = 0; length < 200; length += 1) ask(Buffer.alloc(length, length));
    ask(Buffer.alloc(9_500));
    await eventually(() => {
      ask(queryFor(`_serf_${cluster}._tcp.local`));
      return found.length > 0;
    });
    participant.discovery?.stop();
    participant.discovery?.stop();
    await new Promise((resolve) => setTimeout(resolve, 300));
    const before = found.length;
    ask(queryFor(`_serf_${cluster}._tcp.local`));
    await new Promise((resolve) => setTimeout(resolve, 300));

    expect(found.length).toBe(before);
    expect(new Set(found)).toEqual(new Set([1_001]));
    asker.close();
  });

  test("does not start if the cluster's name cannot be used in a DNS name", async () => {
    await expect(new Participant('c'.repeat(100), 1_001).start()).rejects.toThrow(
      /cannot be used in a DNS name/,
    );
  });

  test('does not start on a missing interface', async () => {
    const participant = new Participant(newCluster(), 1_001);

    await expect(
      participant.start({
        mdnsInterface: 'nosuch0',
        mdnsDisableIPv4: false,
        mdnsDisableIPv6: false,
      }),
    ).rejects.toThrow(/interface nosuch0 has no IPv4 address/);
  });
});

function loopbackSocket(): Promise<Socket> {
  const socket = createSocket('udp4');
  return new Promise((resolve) => {
    socket.bind(0, () => {
      socket.setMulticastInterface('127.0.0.1');
      resolve(socket);
    });
  });
}
