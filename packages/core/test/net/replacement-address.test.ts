import { expect, test } from 'vitest';
import type { NetworkAddress } from '../../src/net/interfaces.js';
import { type ReplacementInput, replacementAddress } from '../../src/net/replacement-address.js';

const on = (name: string, address: string): NetworkAddress => ({
  interface: name,
  address,
  prefixBits: 24,
});

const always = [on('lo', '127.0.0.1'), on('docker0', '172.17.0.1')];
const onOverlay = { firstDefaultInterface: 'eth1' };

test.each<[string, NetworkAddress[], string | undefined, Partial<ReplacementInput>, string?]>([
  ['a new lease', [on('eth0', '10.0.0.6')], 'eth0', {}, '10.0.0.6'],
  [
    'a new lease on a network without a router',
    [on('eth0', '10.0.0.6')],
    undefined,
    {},
    '10.0.0.6',
  ],
  ['a new default route', [on('eth0', '10.0.0.6'), on('tun0', '10.8.0.2')], 'tun0', {}, '10.8.0.2'],
  [
    'a first default route',
    [on('wlan0', '10.1.0.2')],
    'wlan0',
    { firstDefaultInterface: undefined },
    '10.1.0.2',
  ],
  ['no network', [], undefined, {}],
  ['a link-local address', [on('eth0', '169.254.3.4')], 'eth0', {}],
  ['a public address', [on('eth0', '164.90.0.5')], 'eth0', {}],
  ['an address of the other family', [on('eth0', 'fd00::5')], 'eth0', {}],
  [
    'a default route that was passed over at the start',
    [on('eth1', '10.1.0.2')],
    'eth1',
    onOverlay,
  ],
  [
    'a new lease beside such a route',
    [on('eth1', '10.1.0.2'), on('eth0', '10.0.0.6')],
    'eth1',
    onOverlay,
    '10.0.0.6',
  ],
])(
  'the replacement of a lost address, given %s',
  (_, addresses, defaultInterface, changes, wanted) => {
    const replacement = replacementAddress({
      lost: on('eth0', '10.0.0.5'),
      firstInterface: 'eth0',
      firstDefaultInterface: 'eth0',
      addresses: [...always, ...addresses],
      defaultInterface,
      ...changes,
    });

    expect(replacement?.address).toBe(wanted);
  },
);
