import { describe, expect, test } from 'vitest';
import { AdvertiseError, addressInPeerSubnet, chooseAdvertise } from '../../src/net/advertise.js';
import type { NetworkAddress } from '../../src/net/interfaces.js';

const on = (name: string, address: string, prefixBits: number): NetworkAddress => ({
  interface: name,
  address,
  prefixBits,
});

const everywhere = { host: '0.0.0.0', port: 7946 };

function choose(addresses: readonly NetworkAddress[], defaultInterface?: string) {
  return chooseAdvertise({
    bind: everywhere,
    boundPort: 7946,
    advertise: undefined,
    addresses,
    defaultInterface,
  });
}

describe('bound to all interfaces', () => {
  test('the interface with the default route is preferred', () => {
    const choice = choose([on('docker0', '172.17.0.1', 16), on('eth0', '10.0.0.5', 24)], 'eth0');

    expect(choice).toMatchObject({ host: '10.0.0.5', port: 7946 });
    expect(choice.reason).toBe(
      'private address of interface eth0, which has the default route; ' +
        'choose another with -advertise: 172.17.0.1 on docker0',
    );
  });

  test('a card for the private network beats a private address beside the public one', () => {
    const eth0 = [on('eth0', '164.90.0.5', 20), on('eth0', '10.19.0.5', 16)];
    const eth1 = on('eth1', '10.114.0.2', 20);

    expect(choose([...eth0, eth1], 'eth0').host).toBe('10.114.0.2');
    expect(choose([...eth0, on('docker0', '172.17.0.1', 16)], 'eth0').host).toBe('10.19.0.5');
    expect(choose([...eth0.slice(1), eth1], 'eth0').host).toBe('10.19.0.5');
  });

  test('the logged reason lists some alternatives', () => {
    const bridges = Array.from({ length: 9 }, (_, index) =>
      on(`br${index}`, `172.17.${index}.1`, 24),
    );

    expect(choose([on('eth0', '10.0.0.5', 8)]).reason).toBe('private address of interface eth0');
    expect(choose([on('eth0', '10.0.0.5', 8), ...bridges]).reason).toBe(
      'private address of interface eth0; choose another with -advertise: ' +
        '172.17.0.1 on br0, 172.17.1.1 on br1, 172.17.2.1 on br2 and 6 more',
    );
  });

  test('IPv4 and larger networks are preferred next', () => {
    const addresses = [on('a', 'fd00::2', 64), on('b', '192.168.1.2', 24), on('c', '10.0.0.2', 8)];

    expect(choose(addresses).host).toBe('10.0.0.2');
    expect(choose(addresses.slice(0, 2)).host).toBe('192.168.1.2');
    expect(choose(addresses.slice(0, 1)).host).toBe('fd00::2');
  });

  test('the address has 16 bytes, as in Serf', () => {
    const { address } = choose([on('eth0', '10.0.0.5', 24)]);

    expect([...address]).toEqual([0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 255, 255, 10, 0, 0, 5]);
  });

  test.each([
    '127.0.0.1',
    '::1',
    '169.254.3.4',
    'fe80::1',
    '192.0.2.2',
    '198.51.100.7',
    '203.0.113.9',
    '2001:db8::1',
    '240.0.0.1',
    '8.8.8.8',
    '2a00:1450::1',
  ])('%s is never chosen', (address) => {
    expect(() => choose([on('eth0', address, 24)], 'eth0')).toThrow(AdvertiseError);
    expect(() => choose([on('eth0', address, 24)], 'eth0')).toThrow(/no private IP.*-advertise/);
  });

  test.each(['10.0.0.1', '172.31.0.1', '192.168.0.1', '100.64.0.1', '198.18.0.1', 'fd00::1'])(
    '%s is private',
    (address) => {
      expect(choose([on('eth0', address, 24)]).host).toBe(address);
    },
  );
});

test('a bound address is advertised in its short form, with the bound port', () => {
  const choice = chooseAdvertise({
    bind: { host: '127.0.0.1', port: 0 },
    boundPort: 40_000,
    advertise: undefined,
    addresses: [],
    defaultInterface: undefined,
  });

  expect(choice).toMatchObject({ host: '127.0.0.1', port: 40_000 });
  expect([...choice.address]).toEqual([127, 0, 0, 1]);
});

test.each(['', '::'])('the bind address %j cannot be advertised', (host) => {
  const question = {
    bind: { host, port: 1 },
    boundPort: 1,
    advertise: undefined,
    addresses: [on('eth0', '10.0.0.1', 8)],
    defaultInterface: 'eth0',
  };

  expect(() => chooseAdvertise(question)).toThrow(
    /is not an address that other members can reach.*-advertise/,
  );
});

test('a configured address is preferred, but must be specific', () => {
  const question = (host: string, port: number, bindPort = 7946) => ({
    bind: { host: '0.0.0.0', port: bindPort },
    boundPort: 50_000,
    advertise: { host, port },
    addresses: [on('eth0', '10.0.0.1', 8)],
    defaultInterface: 'eth0',
  });

  expect(chooseAdvertise(question('8.8.8.8', 7))).toMatchObject({ host: '8.8.8.8', port: 7 });
  expect(chooseAdvertise(question('8.8.8.8', 7, 0))).toMatchObject({ port: 50_000 });
  expect(() => chooseAdvertise(question('0.0.0.0', 1))).toThrow(AdvertiseError);
  expect(() => chooseAdvertise(question('', 1))).toThrow(AdvertiseError);
});

describe('on an overlay network', () => {
  const addresses = [
    on('lo', '127.0.0.1', 8),
    on('eth0', '10.0.0.7', 24), // The ingress network.
    on('eth1', '10.0.1.7', 24),
    on('eth2', '172.18.0.3', 16),
  ];
  const chooseIn = (containerAddresses: readonly string[]) =>
    chooseAdvertise({
      bind: everywhere,
      boundPort: 7946,
      advertise: undefined,
      addresses,
      defaultInterface: 'eth2',
      containerAddresses,
    });

  test("the address of the container's host name takes precedence over the default route", () => {
    expect(chooseIn(['10.0.1.7'])).toMatchObject({
      host: '10.0.1.7',
      reason: expect.stringContaining("eth1, which the container's host name resolves to"),
    });
  });

  test.each([[['127.0.0.1']], [['192.168.0.9']], [['10.0.1.7', '172.18.0.3']]])(
    'the default route is used if the host name resolves to %j',
    (resolved) => {
      expect(chooseIn(resolved).host).toBe('172.18.0.3');
    },
  );

  test.each([
    ['10.0.1.8', '10.0.1.7'],
    ['172.18.0.4', undefined],
    ['192.168.0.9', undefined],
    ['10.0.1.7', undefined],
    ['127.0.0.2', undefined],
  ])('for the peer %s, the address on a nearer interface is %s', (peer, nearer) => {
    expect(addressInPeerSubnet(peer, '172.18.0.3', addresses)?.address).toBe(nearer);
  });
});
