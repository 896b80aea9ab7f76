import { expect, test } from 'vitest';
import { type AclRule, aclRuleText, type NetworkAcl } from '../../src/acl/acl.js';
import { type AclView, changeView, evaluateAcls } from '../../src/acl/evaluate.js';
import { planChanges } from '../../src/network/audit.js';
import { portsOf } from '../../src/network/ports.js';
import type { Subnet } from '../../src/network/vpcs.js';

const subnets = ['a', 'b'].map(
  (id, index): Subnet => ({
    id,
    name: undefined,
    vpc: 'vpc-1',
    zone: 'us-east-1a',
    network: `10.0.${index}.0/24`,
    freeAddresses: 250,
    isPublic: false,
  }),
);

/** Parses rules such as `100 in allow tcp 22 10.0.0.0/8` and `100 out deny all 0.0.0.0/0`. */
function acl(id: string, subnet: string, texts: readonly string[]): NetworkAcl {
  const rules = texts.map((text): AclRule => {
    const words = text.split(' ');
    const [number, direction, action, protocol = ''] = words;
    const [first, last = first] = words.length === 6 ? (words[4] ?? '').split('-').map(Number) : [];
    return {
      number: Number(number),
      direction: direction === 'in' ? 'in' : 'out',
      isAllowed: action === 'allow',
      protocol,
      ports: portsOf(protocol, first, last),
      network: words.at(-1) ?? '',
    };
  });
  return { id, vpc: 'vpc-1', isDefault: false, subnets: [subnet], rules };
}

const openRules = ['100 in allow all 0.0.0.0/0', '100 out allow all 0.0.0.0/0'];
const viewOf = (...rules: readonly string[]): AclView => ({
  acls: [acl('acl-a', 'a', rules), acl('acl-b', 'b', openRules)],
  subnets,
  gossipPort: 7946,
});
const evaluate = (view: AclView) =>
  evaluateAcls(view).map(({ severity, text }) => `${severity} ${text}`);

test('accepts the default rules of a new VPC', () => {
  expect(evaluate(viewOf(...openRules))).toEqual([]);
});

test.each([
  [
    'a denial in front',
    ['90 in deny udp 7000-8000 10.0.0.0/16', ...openRules],
    'high acl-a: gossip over UDP is blocked from 10.0.1.0/24 (rule 90, deny udp 7000-8000 from 10.0.0.0/16)',
  ],
  [
    'a denial of a part of the other subnet',
    ['90 out deny tcp 7946 10.0.1.128/25', ...openRules],
    'high acl-a: gossip over TCP is blocked to 10.0.1.128/25 (rule 90, deny tcp 7946 to 10.0.1.128/25)',
  ],
  [
    'answers that cannot come back',
    [
      '100 in allow tcp 7946 0.0.0.0/0',
      '110 in allow udp 7946 0.0.0.0/0',
      '100 out allow all 0.0.0.0/0',
    ],
    'high acl-a: TCP return traffic is blocked from 10.0.1.0/24 (no rule matches, so the default rule * denies it)',
  ],
  [
    'answers that only Linux gets',
    [
      '100 in allow all 10.0.0.0/8',
      '100 out allow tcp 32768-65535 0.0.0.0/0',
      '110 out allow tcp 7946 0.0.0.0/0',
      '120 out allow udp 7946 0.0.0.0/0',
    ],
    'low acl-a: TCP return traffic on some ports is blocked to 10.0.1.0/24 (no rule matches, so the default rule * denies it)',
  ],
  [
    'a denial that comes too late',
    [...openRules, '200 in deny tcp 22 0.0.0.0/0'],
    'low acl-a: rule 200 (deny tcp 22 from 0.0.0.0/0) has no effect, because rule 100 (allow all traffic from 0.0.0.0/0) comes first',
  ],
])('reports the responsible rule: %s', (_, rules, finding) => {
  expect(evaluate(viewOf(...rules))[0]).toBe(finding);
});

test('ignores a denied database port', () => {
  expect(evaluate(viewOf('90 in deny tcp 3306 0.0.0.0/0', ...openRules))).toEqual([]);
});

test('a deny rule after the rule that allows gossip is harmless', () => {
  expect(
    evaluate(
      viewOf(
        '80 in allow all 10.0.0.0/16',
        '90 in deny all 0.0.0.0/0',
        '100 out allow all 0.0.0.0/0',
      ),
    ),
  ).toEqual([]);
});

test('skips an ACL if there are no other subnets, since ACLs do not filter within a subnet', () => {
  expect(evaluate({ ...viewOf(), subnets: subnets.slice(0, 1) })).toEqual([]);
});

test('the fix inserts rules directly before the deny rules', () => {
  const view = viewOf(
    '89 in allow tcp 22 0.0.0.0/0',
    '90 in deny udp 0-65535 0.0.0.0/0',
    ...openRules,
  );

  const { changes, findings } = planChanges(view, 'high', {
    evaluate: evaluateAcls,
    change: changeView,
  });

  expect(changes).toEqual([
    {
      aclId: 'acl-a',
      rule: {
        number: 88,
        direction: 'in',
        isAllowed: true,
        protocol: 'udp',
        ports: { first: 7946, last: 7946 },
        network: '10.0.1.0/24',
      },
    },
  ]);
  expect(findings).toEqual([]);
});

test('the fix opens an empty ACL for gossip only, using few rules', () => {
  const { changes, findings } = planChanges(viewOf(), 'low', {
    evaluate: evaluateAcls,
    change: changeView,
  });

  expect(
    changes.map(({ rule }) => `${rule.number} ${rule.direction} ${aclRuleText(rule)}`),
  ).toEqual([
    '10 in allow udp 7946 from 10.0.1.0/24',
    '20 in allow tcp 1024-65535 from 10.0.1.0/24',
    '10 out allow udp 7946 to 10.0.1.0/24',
    '20 out allow tcp 1024-65535 to 10.0.1.0/24',
  ]);
  expect(findings).toEqual([]);
});

test('checks subnets that share an ACL, and merges adjacent networks', () => {
  const view = {
    acls: [{ ...acl('acl-a', 'a', []), subnets: ['a', 'b'] }],
    subnets,
    gossipPort: 7946,
  };

  expect(evaluate(view)[0]).toMatch(
    /^high acl-a: gossip over UDP is blocked from 10\.0\.0\.0\/23 /,
  );
});
