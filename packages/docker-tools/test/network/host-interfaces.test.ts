import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { hostInterfaces, readTraffic } from '../../src/network/host-interfaces.js';

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'tserf-kernel-'));
});
afterEach(() => rmSync(root, { recursive: true }));

function write(files: Readonly<Record<string, string>>): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), `${text}\n`);
  }
}

const machine = {
  'sys/class/net/lo/ifindex': '1',
  'sys/class/net/eth0/ifindex': '2',
  'sys/class/net/veth16/ifindex': '16',
  'sys/class/net/veth6/ifindex': '6',
  'sys/class/net/bonding_masters': '',
};
const container = {
  'proc/7/cgroup': '0::/docker/7093858e60e4',
  'proc/7/root/sys/class/net/lo/iflink': '1',
  'proc/7/root/sys/class/net/lo/address': '00:00:00:00:00:00',
  'proc/7/root/sys/class/net/eth0/iflink': '6',
  'proc/7/root/sys/class/net/eth0/address': '02:42:ac:12:00:02',
  'proc/7/root/sys/class/net/eth1/iflink': '16',
  'proc/7/root/sys/class/net/eth1/address': '02:42:ac:13:00:02',
};

test('finds the peer of each interface by its index', async () => {
  write({ ...machine, ...container });

  expect(await hostInterfaces(7, '7093858e60e4', root)).toEqual(
    new Map([
      ['02:42:ac:12:00:02', 'veth6'],
      ['02:42:ac:13:00:02', 'veth16'],
    ]),
  );
});

test('does not mistake a local process for a remote container', async () => {
  write({ ...machine, ...container, 'proc/7/cgroup': '0::/user.slice' });

  expect(await hostInterfaces(7, '7093858e60e4', root)).toBeUndefined();
  expect(await hostInterfaces(8, '7093858e60e4', root)).toBeUndefined();
});

test('traffic received by the host side counts as sent by the container', async () => {
  const statistics = 'sys/class/net/veth6/statistics';
  write({
    [`${statistics}/rx_packets`]: '1',
    [`${statistics}/rx_bytes`]: '100',
    [`${statistics}/tx_packets`]: '2',
    [`${statistics}/tx_bytes`]: '200',
  });

  expect(await readTraffic('veth6', root)).toEqual({
    sentPackets: 1,
    sentBytes: 100,
    receivedPackets: 2,
    receivedBytes: 200,
  });
  expect(await readTraffic('veth7', root)).toBeUndefined();
});
