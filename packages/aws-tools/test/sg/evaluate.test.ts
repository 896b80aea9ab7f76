import { isAtLeast } from '@tserf/core/internal';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { planChanges } from '../../src/network/audit.js';
import { evaluateGroups } from '../../src/sg/evaluate.js';
import type { NetworkInterface, SecurityGroup } from '../../src/sg/group.js';
import { changeView, type GroupChange, type GroupView } from '../../src/sg/group-view.js';
import { group, networkInterface, withPeer } from './groups.js';

const gossip = ['tcp 7946 from self', 'udp 7946 from self', 'all to 0.0.0.0/0'];

function viewOf(
  groups: readonly SecurityGroup[],
  interfaces?: readonly NetworkInterface[],
): GroupView {
  const used = groups.map(({ id }) => networkInterface([id]));
  return { groups, interfaces: interfaces ?? used, gossipPort: 7946 };
}

const evaluate = (view: GroupView) =>
  evaluateGroups(view).map(({ severity, text }) => `${severity} ${text}`);

test('accepts the group that tserf creates', () => {
  expect(evaluate(viewOf([group('sg-a', gossip)]))).toEqual([]);
});

test.each([
  [
    'all from 0.0.0.0/0',
    'critical a (sg-a): all traffic is open to the world over IPv4 (rule sg-a-1, all traffic from 0.0.0.0/0)',
  ],
  [
    'tcp 7000-7400 from ::/0',
    'critical a (sg-a): tcp 7000-7400 is open to the world over IPv6 (rule sg-a-1, tcp 7000-7400 from ::/0)',
  ],
  [
    'tcp 22 from 0.0.0.0/1',
    'high a (sg-a): tcp 22 is open to 57 % of all public IPv4 addresses (rule sg-a-1, tcp 22 from 0.0.0.0/1)',
  ],
  ['tcp 3389 from 0.0.0.0/0', /^high .*tcp 3389/],
  ['udp 10000-10100 from 0.0.0.0/0', /^high .*udp 10000-10100/],
  ['tcp 443 from 0.0.0.0/0', /^medium .*tcp 443/],
  ['icmp from 0.0.0.0/0', /^low .*icmp is open/],
])('reports the rule responsible for "%s"', (text, finding) => {
  expect(evaluate(viewOf([group('sg-a', [text])]))).toEqual([
    typeof finding === 'string' ? finding : expect.stringMatching(finding),
  ]);
});

test('combines the rules of all groups on an interface', () => {
  const groups = [
    group('sg-a', ['tcp 22 from 0.0.0.0/2', 'tcp 22 from 64.0.0.0/2']),
    group('sg-b', ['tcp 22 from 128.0.0.0/1']),
  ];
  const together = 'a (sg-a) and b (sg-b): tcp 22 is open to the world over IPv4';

  expect(evaluate(viewOf(groups)).some((text) => text.includes(together))).toBe(false);
  const combined = evaluate(viewOf(groups, [networkInterface(['sg-b', 'sg-a'])]));
  expect(combined.some((text) => text.includes(together))).toBe(true);
});

test.each([
  [['tcp 7946 from self', 'all to 0.0.0.0/0'], ['udp 7946 from']],
  [['udp 7946 from 10.0.0.0/8', 'all to 0.0.0.0/0'], ['tcp 7946 from']],
  // The members' addresses are neither public nor in this part of the private network.
  [['tcp 7946 from 10.9.0.0/16', 'udp 7946 from self', 'all to 0.0.0.0/0'], ['tcp 7946 from']],
  [
    ['tcp 7946 from self', 'udp 7946 from self', 'tcp 443 to 0.0.0.0/0'],
    ['tcp 7946 to', 'udp 7946 to'],
  ],
])('detects that a cluster cannot form with %j', (rules, missing) => {
  expect(evaluate(viewOf([group('sg-a', rules)]))).toEqual(
    missing.map(
      (what) =>
        `high a (sg-a): members cannot reach each other, so the cluster cannot form (no rule allows ${what} the group itself)`,
    ),
  );
});

test('a cluster can form with the rules of several groups', () => {
  const groups = [
    group('sg-a', ['tcp 7946 from self']),
    group('sg-b', ['udp 7946 from sg-a', 'all to 0.0.0.0/0']),
  ];

  expect(evaluate(viewOf(groups, [networkInterface(['sg-a', 'sg-b'])]))).toEqual([]);
});

test('members of one cluster must reach each other even if their groups differ', () => {
  const view = viewOf(
    [group('sg-a', gossip), group('sg-b', gossip)],
    [networkInterface(['sg-a'], '10.0.0.1', 'lab'), networkInterface(['sg-b'], '10.0.0.2', 'lab')],
  );

  expect(evaluate(view)).toHaveLength(4);
  expect(evaluate(view)[0]).toBe(
    'high a (sg-a): members cannot reach those in b (sg-b), so the cluster cannot form (no rule allows tcp 7946 from b (sg-b))',
  );
  const { changes } = planChanges(view, 'high', { evaluate: evaluateGroups, change: changeView });
  expect(evaluate(changes.reduce(changeView, view))).toEqual([]);
});

test("checks a cluster's group even if it has no gossip rule", () => {
  const view = viewOf(
    [group('sg-a', ['all to 0.0.0.0/0'])],
    [networkInterface(['sg-a'], '10.0.0.1', 'lab')],
  );

  expect(evaluate(view)).toHaveLength(2);
});

test('finds other accounts, unreadable prefix lists, nearly full groups and unused groups', () => {
  const base = group('sg-a', ['tcp 80 from self', 'tcp 81 from self']);
  const other = withPeer(base, { type: 'group', id: 'sg-x', account: '2' });
  const list = withPeer(base, { type: 'prefix-list', id: 'pl-1' });

  expect(evaluate(viewOf([other]))[0]).toBe(
    'medium a (sg-a): interfaces of the AWS account 2 have access (rule sg-a-1, tcp 80 from sg-x)',
  );
  expect(evaluate(viewOf([list]))[0]).toMatch(/^info .* the addresses of pl-1 are unknown/);
  expect(evaluate({ ...viewOf([base]), ruleLimit: 2 })).toEqual([
    'medium a (sg-a): 2 of the 2 rules that the quota allows per direction are in use',
  ]);
  expect(evaluate(viewOf([base], []))).toEqual(['info a (sg-a): no interface uses this group']);
  expect(evaluate(viewOf([group('sg-a', [], 'default')]))).toEqual([
    expect.stringMatching(/^low default/),
  ]);
});

const texts = fc.subarray([
  'all from 0.0.0.0/0',
  'tcp 22 from 0.0.0.0/1',
  'tcp 20-25 from 128.0.0.0/1',
  'tcp 22 from 198.51.100.7',
  'tcp 7000-8000 from ::/0',
  'udp 7946 from self',
  'tcp 7946 from self',
  'all to 0.0.0.0/0',
]);

test('the fix resolves all serious findings and contains no unnecessary changes', async () => {
  await fc.assert(
    fc.property(texts, texts, (a, b) => {
      const groups = [group('sg-a', a), group('sg-b', b)];
      const view = viewOf(groups, [networkInterface(['sg-a']), networkInterface(['sg-a', 'sg-b'])]);
      const seriousAfter = (changes: readonly GroupChange[]) =>
        evaluateGroups(changes.reduce(changeView, view)).filter(({ severity }) =>
          isAtLeast(severity, 'high'),
        );

      const { changes } = planChanges(view, 'high', {
        evaluate: evaluateGroups,
        change: changeView,
      });

      expect(seriousAfter(changes)).toEqual([]);
      for (const change of changes) {
        expect(seriousAfter(changes.filter((other) => other !== change))).not.toEqual([]);
      }
    }),
    { numRuns: 50 },
  );
});
