import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { AddressError } from '../../src/common/host-port.js';
import { AddressWatch } from '../../src/engine/address-watch.js';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

function setUp({ host = '10.0.0.5', canMove = true } = {}) {
  const machine = { hosts: ['127.0.0.1', '10.0.0.5'] as string[] | Error };
  const happened: string[] = [];
  const networkAddresses = () => {
    if (machine.hosts instanceof Error) throw machine.hosts;
    return machine.hosts.map((address) => ({
      interface: address.startsWith('192.168.') ? 'wlan0' : 'eth0',
      address,
      prefixBits: 24,
    }));
  };
  const network = { addresses: networkAddresses(), defaultInterface: 'eth0' };
  const watch = AddressWatch.start(host, network, {
    world: {
      nowMs: () => Date.now(),
      at: (atMs, run) => void setTimeout(run, atMs - Date.now()),
    },
    report: (address, isGone) => happened.push(`${address} is ${isGone ? 'gone' : 'there'}`),
    networkAddresses,
    // The first address has the default route.
    defaultInterface: async (addresses) => addresses[0]?.interface,
    move: canMove ? ({ address }) => happened.push(`move to ${address}`) : undefined,
    failed: (error) => happened.push(String(error)),
  });
  const have = async (hosts: string[] | Error, forMs = 20_000) => {
    machine.hosts = hosts;
    await vi.advanceTimersByTimeAsync(forMs);
  };
  return { watch, happened, have };
}

test('the node moves once for each new address, and not while it has the old one too', async () => {
  const { happened, have } = setUp();

  await have(['10.0.0.6', '10.0.0.5']);
  expect(happened).toEqual([]);
  await have(['10.0.0.6']);
  await have(['10.0.0.7']);

  expect(happened).toEqual(['move to 10.0.0.6', 'move to 10.0.0.7']);
});

test('without a usable address, it reports that until it has the old one or a new one', async () => {
  const { happened, have } = setUp();

  for (const hosts of [[], ['10.0.0.5'], [], ['10.0.0.6']]) await have(hosts);

  expect(happened).toEqual([
    '10.0.0.5 is gone',
    '10.0.0.5 is there',
    '10.0.0.5 is gone',
    'move to 10.0.0.6',
    '10.0.0.6 is there',
  ]);
});

test('a node that has moved to another network returns when the first has the default route again', async () => {
  const { happened, have } = setUp();

  await have(['192.168.8.100']);
  await have(['192.168.8.100', '10.0.0.5']);
  expect(happened).toEqual(['move to 192.168.8.100']);
  await have(['10.0.0.5', '192.168.8.100']);

  expect(happened).toEqual(['move to 192.168.8.100', 'move to 10.0.0.5']);
});

test('an address that is back by the next check changes nothing', async () => {
  const { happened, have } = setUp();

  await have(['10.0.0.6'], 6_000);
  await have(['10.0.0.5']);

  expect(happened).toEqual([]);
});

test('a node that must keep its address only reports', async () => {
  const { happened, have } = setUp({ canMove: false });

  await have(['10.0.0.6']);

  expect(happened).toEqual(['10.0.0.5 is gone']);
});

test('a failure to list the addresses is no loss', async () => {
  const { happened, have } = setUp();

  await have(new AddressError('too many open files'));

  expect(happened).toEqual([]);
});

test.each(['203.0.113.9', '127.0.0.1'])('%s, which cannot get lost, is not watched', (host) => {
  setUp({ host });

  expect(vi.getTimerCount()).toBe(0);
});

test('a missing address explains lost acks before the next check, and briefly after a move', async () => {
  const { watch, have } = setUp();
  expect(watch?.explainsLostAcks()).toBe(false);

  for (const [forMs, explains] of [
    [0, true],
    [8_000, true],
    [10_000, false],
  ] as const) {
    await have(['10.0.0.6'], forMs);
    expect(watch?.explainsLostAcks()).toBe(explains);
  }
});
