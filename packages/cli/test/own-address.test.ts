import { expect, test } from 'vitest';
import { chooseAddress } from '../src/init/own-address.js';

function choose(layout: string, towardsMember?: string) {
  const addresses = `lo 127.0.0.1/8, docker0 172.17.0.1/16, ${layout}`.split(', ').map((text) => {
    const [name = '', address = '', bits] = text.split(/[ /]/);
    return { interface: name, address, prefixBits: Number(bits) };
  });
  return chooseAddress(addresses, { defaultInterface: 'eth0', towardsMember });
}

const digitalOcean = 'eth0 164.90.0.5/20, eth0 10.19.0.5/16, eth1 10.114.0.2/20';

test.for([
  [digitalOcean, '10.114.0.2', 'eth1'],
  ['eth0 203.0.113.7/24, eth0 10.18.0.12/16, eth1 10.110.0.2/20', '10.110.0.2', 'eth1'],
  ['eth0 164.90.0.5/20, eth0:1 10.19.0.5/16, eth1 10.114.0.2/20', '10.114.0.2', 'eth1'],
  ['eth0 164.90.0.5/20, eth0 10.19.0.5/16, eth0.40 10.114.0.2/20', '10.114.0.2', 'eth0.40'],
  ['eth1 164.90.0.5/20, eth1 10.19.0.5/16, eth2 10.1.0.2/16, eth0 10.0.0.5/24', '10.0.0.5', 'eth0'],
  ['eth0 45.33.0.5/24, eth0 192.168.130.5/17', '192.168.130.5', undefined],
  ['eth0 95.216.0.5/32, wg0 10.8.0.1/24, enp7s0 10.0.0.2/32', '10.0.0.2', 'enp7s0'],
  ['eth0 95.216.0.5/32, tailscale0 100.70.0.1/32', '100.70.0.1', 'tailscale0'],
  ['eth0 95.216.0.5/32', '95.216.0.5', 'eth0'],
] as const)('with %s, the address is %s', ([layout, address, name]) => {
  expect(choose(layout)).toMatchObject({ address, name });
});

test('the note lists the alternatives, if there are any', () => {
  expect(choose(digitalOcean).note).toBe(
    'chose 10.114.0.2 (eth1) over 164.90.0.5 (eth0), 10.19.0.5 (eth0)',
  );
  expect(choose(digitalOcean, '164.90.0.5').note).toMatch(
    /^chose 164.90.0.5 .* routes to the cluster/,
  );
  expect(choose('eth0 10.0.0.5/24').note).toBeUndefined();
  expect(choose('eth0 2001:db8::1/64').note).toContain('found no IPv4 address');
});
