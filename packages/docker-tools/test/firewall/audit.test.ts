import { expect, test } from 'vitest';
import { auditEngine, auditNetwork, auditUnfiltered } from '../../src/firewall/audit.js';

const networks = [
  { name: 'net-a', allowsTraffic: true },
  { name: 'net-b', allowsTraffic: false },
];

test('finds settings that disable the rules, and an exposed engine API', () => {
  const warning =
    'WARNING: API is accessible on http://0.0.0.0:2375 without encryption.\n  Access to it is access to root.';

  const found = [...auditEngine({ Warnings: [warning] }), ...auditUnfiltered(networks)];

  expect(found).toEqual([
    {
      id: 'open-engine',
      severity: 'high',
      text: 'API is accessible on http://0.0.0.0:2375 without encryption.',
    },
    {
      id: 'bridge-not-filtered',
      severity: 'high',
      text: expect.stringMatching(/^net-b: icc is off, but/),
    },
  ]);
});

test.each([
  [{ Driver: 'nftables' }, ['unknown-rules']],
  [{ Driver: 'nftables+firewalld' }, ['unknown-rules']],
  [{ Driver: 'iptables' }, []],
  [undefined, []],
])(
  'an engine with the firewall %j is never reported as clean if its rules are unknown',
  (backend, ids) => {
    const info = backend === undefined ? {} : { FirewallBackend: backend };

    const found = auditEngine(info);

    expect(found.map(({ id }) => id)).toEqual(ids);
    for (const { severity, text } of found) {
      expect(severity).toBe('high');
      expect(text).toMatch(/^cannot tell/);
    }
  },
);

test.each([
  [{ isMasqueraded: false }, 2, ['no-masquerade']],
  [{ allowsTraffic: false }, 2, ['icc-off']],
  [{ allowsTraffic: false }, 1, []],
  [{}, 2, []],
])('reports a network with %j and %d containers', (settings, containers, ids) => {
  const network = { name: 'net-a', allowsTraffic: true, isMasqueraded: true, ...settings };

  const found = auditNetwork(network, containers);

  expect(found).toEqual(
    ids.map((id) => ({ id, severity: 'low', text: expect.stringMatching(/^net-a: /) })),
  );
});
