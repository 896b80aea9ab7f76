import { describe, expect, test } from 'vitest';
import { auditForwarding, auditNat, type Bridge } from '../../src/firewall/forwarding.js';
import { parseRules } from '../../src/firewall/rules.js';

const [open, closed] = ['a', 'b'].map(
  (name, at): Bridge => ({
    network: `net-${name}`,
    interfaceName: `br-${name}`,
    address: `172.${20 + at}.0.0`,
    allowsTraffic: name === 'a',
  }),
) as [Bridge, Bridge];

/**
 * The rules for both networks, as written by different Docker versions. A container in net-a
 * publishes port 80.
 */
const engines = {
  '17.03, with one chain for isolation': `
-A FORWARD -j DOCKER-ISOLATION
-A FORWARD -o br-a -j DOCKER
-A FORWARD -i br-a ! -o br-a -j ACCEPT
-A FORWARD -i br-a -o br-a -j ACCEPT
-A FORWARD -i br-b ! -o br-b -j ACCEPT
-A FORWARD -i br-b -o br-b -j DROP
-A DOCKER -d 172.20.0.2/32 ! -i br-a -o br-a -p tcp -m tcp --dport 80 -j ACCEPT
-A DOCKER-ISOLATION -i br-b -o br-a -j DROP
-A DOCKER-ISOLATION -i br-a -o br-b -j DROP
-A DOCKER-ISOLATION -j RETURN`,
  '20.10, with two stages of isolation': `
-A FORWARD -j DOCKER-USER
-A FORWARD -j DOCKER-ISOLATION-STAGE-1
-A FORWARD -o br-a -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A FORWARD -o br-a -j DOCKER
-A FORWARD -i br-a ! -o br-a -j ACCEPT
-A FORWARD -i br-a -o br-a -j ACCEPT
-A FORWARD -i br-b ! -o br-b -j ACCEPT
-A FORWARD -i br-b -o br-b -j DROP
-A DOCKER -d 172.20.0.2/32 ! -i br-a -o br-a -p tcp -m tcp --dport 80 -j ACCEPT
-A DOCKER-ISOLATION-STAGE-1 -i br-a ! -o br-a -j DOCKER-ISOLATION-STAGE-2
-A DOCKER-ISOLATION-STAGE-1 -i br-b ! -o br-b -j DOCKER-ISOLATION-STAGE-2
-A DOCKER-ISOLATION-STAGE-1 -j RETURN
-A DOCKER-ISOLATION-STAGE-2 -o br-a -j DROP
-A DOCKER-ISOLATION-STAGE-2 -o br-b -j DROP
-A DOCKER-ISOLATION-STAGE-2 -j RETURN
-A DOCKER-USER -j RETURN`,
  '27, which also drops in the chain DOCKER': `
-A FORWARD -j DOCKER-USER
-A FORWARD -j DOCKER-ISOLATION-STAGE-1
-A FORWARD -o br-b -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A FORWARD -o br-b -j DOCKER
-A FORWARD -i br-b ! -o br-b -j ACCEPT
-A FORWARD -o br-a -j DOCKER
-A FORWARD -i br-a ! -o br-a -j ACCEPT
-A FORWARD -i br-a -o br-a -j ACCEPT
-A FORWARD -i br-b -o br-b -j DROP
-A DOCKER -d 172.20.0.2/32 ! -i br-a -o br-a -p tcp -m tcp --dport 80 -j ACCEPT
-A DOCKER ! -i br-a -o br-a -j DROP
-A DOCKER ! -i br-b -o br-b -j DROP
-A DOCKER-ISOLATION-STAGE-1 -i br-a ! -o br-a -j DOCKER-ISOLATION-STAGE-2
-A DOCKER-ISOLATION-STAGE-1 -i br-b ! -o br-b -j DOCKER-ISOLATION-STAGE-2
-A DOCKER-ISOLATION-STAGE-2 -o br-a -j DROP
-A DOCKER-ISOLATION-STAGE-2 -o br-b -j DROP
-A DOCKER-USER -j RETURN`,
  '28.0, with sets of addresses': `
-A FORWARD -j DOCKER-USER
-A FORWARD -m set --match-set docker-ext-bridges-v4 dst -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A FORWARD -j DOCKER-ISOLATION-STAGE-1
-A FORWARD -m set --match-set docker-ext-bridges-v4 dst -j DOCKER
-A FORWARD -i br-b ! -o br-b -j ACCEPT
-A FORWARD -i br-a ! -o br-a -j ACCEPT
-A FORWARD -i br-a -o br-a -j ACCEPT
-A FORWARD -i br-b -o br-b -j DROP
-A DOCKER ! -i br-a -o br-a -j DROP
-A DOCKER ! -i br-b -o br-b -j DROP
-A DOCKER-ISOLATION-STAGE-1 -i br-a ! -o br-a -j DOCKER-ISOLATION-STAGE-2
-A DOCKER-ISOLATION-STAGE-1 -i br-b ! -o br-b -j DOCKER-ISOLATION-STAGE-2
-A DOCKER-ISOLATION-STAGE-2 -o br-a -j DROP
-A DOCKER-ISOLATION-STAGE-2 -o br-b -j DROP`,
  '28.5, with chains of its own for everything': `
-A FORWARD -j DOCKER-USER
-A FORWARD -j DOCKER-FORWARD
-A DOCKER -d 172.20.0.2/32 ! -i br-a -o br-a -p tcp -m tcp --dport 80 -j ACCEPT
-A DOCKER ! -i br-a -o br-a -j DROP
-A DOCKER ! -i br-b -o br-b -j DROP
-A DOCKER-BRIDGE -o br-a -j DOCKER
-A DOCKER-BRIDGE -o br-b -j DOCKER
-A DOCKER-CT -o br-a -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A DOCKER-CT -o br-b -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A DOCKER-FORWARD -j DOCKER-CT
-A DOCKER-FORWARD -j DOCKER-INTERNAL
-A DOCKER-FORWARD -j DOCKER-BRIDGE
-A DOCKER-FORWARD -i br-a -j ACCEPT
-A DOCKER-FORWARD -i br-b -o br-b -j DROP
-A DOCKER-FORWARD -i br-b ! -o br-b -j ACCEPT`,
};

/** Returns the ID and text of each finding. */
const audit = (rules: string, policy = 'DROP') => {
  const counted = rules.trim().replaceAll(/^/gm, '[0:0] ');
  const table = parseRules(`*filter\n:FORWARD ${policy} [0:0]\n${counted}\nCOMMIT\n`);
  return auditForwarding(table, [open, closed]).map(({ id, text }) => `${id}: ${text}`);
};

describe.each(Object.entries(engines))('rules of Docker %s', (_, rules) => {
  test('produce no findings when unmodified', () => {
    expect(audit(rules)).toEqual([]);
  });

  test('connect two networks if one of them is not isolated', () => {
    const shield = /^-A (?!\S+ -i br-b ).*-o br-b -j DROP\n?/gm;

    expect(audit(rules.replaceAll(shield, ''))).toEqual([
      expect.stringMatching(
        /^networks-connected: containers in net-a can reach those in net-b \(rule/,
      ),
    ]);
  });

  test('connect the containers of a network even though icc is off', () => {
    const changed = rules.replace(/(?<!! )-i br-b -o br-b -j DROP/, '-i br-b -o br-b -j ACCEPT');

    expect(audit(changed)).toEqual([
      expect.stringMatching(
        /^icc-on: net-b: containers can reach each other even though icc is off/,
      ),
    ]);
  });
});

const rules = engines['20.10, with two stages of isolation'];

test.each([
  [
    'a missing isolation rule',
    rules.replace(/.*STAGE-2 -o br-b -j DROP\n/, ''),
    'networks-connected: containers in net-a can reach those in net-b (rule in chain FORWARD: -i br-a ! -o br-a -j ACCEPT)',
  ],
  [
    'a user rule that accepts a subnet, whatever its comment says',
    rules.replace(
      'DOCKER-USER -j RETURN',
      'DOCKER-USER -s 172.21.0.0/16 -o br-b -m comment --comment "see -j \\"DROP\\"" -j ACCEPT',
    ),
    'icc-on: net-b: containers can reach each other even though icc is off (rule in chain DOCKER-USER: -s 172.21.0.0/16 -o br-b -m comment --comment "see -j \\"DROP\\"" -j ACCEPT)',
  ],
  [
    'a user rule that accepts new connections',
    rules.replace(
      'DOCKER-USER -j RETURN',
      'DOCKER-USER -i br-b -o br-a -m conntrack --ctstate NEW,ESTABLISHED -j ACCEPT',
    ),
    'networks-connected: containers in net-b can reach those in net-a (rule in chain DOCKER-USER: -i br-b -o br-a -m conntrack --ctstate NEW,ESTABLISHED -j ACCEPT)',
  ],
  [
    'a user rule that accepts one protocol',
    rules.replace('DOCKER-USER -j RETURN', 'DOCKER-USER -i br-b -o br-a -p udp -j ACCEPT'),
    'networks-connected: containers in net-b can reach those in net-a (rule in chain DOCKER-USER: -i br-b -o br-a -p udp -j ACCEPT)',
  ],
  [
    'a network that is cut',
    rules.replace('-i br-a -o br-a -j ACCEPT', '-i br-a -o br-a -j DROP'),
    'icc-off: net-a: containers cannot reach each other, so the cluster cannot form (rule in chain FORWARD: -i br-a -o br-a -j DROP)',
  ],
])('finds %s', (_, changed, finding) => {
  expect(audit(changed)).toEqual([finding]);
});

test('reports an open default policy', () => {
  expect(audit(rules, 'ACCEPT')).toEqual([
    'forwards-all: the FORWARD policy is ACCEPT, so this machine forwards packets for anyone',
  ]);
});

test("finds a rule that bypasses all of Docker's rules", () => {
  const found = audit(rules.replace('DOCKER-USER -j RETURN', 'DOCKER-USER -j ACCEPT'));

  expect(found[0]).toMatch(/^docker-user-accepts-all: a rule in the DOCKER-USER chain accepts all/);
  expect(found).toHaveLength(4);
});

test('a packet does not return from a chain that it entered with -g', () => {
  const jump = (option: string) =>
    rules.replace(
      'DOCKER-USER -j RETURN',
      `DOCKER-USER -i br-a ${option} OTHER\n-A DOCKER-USER -j DROP`,
    );

  expect(audit(jump('-j'))).toContainEqual(expect.stringMatching(/^icc-off: net-a/));
  expect(audit(jump('-g'))).toEqual([]);
});

test('lists all networks that a single rule opens', () => {
  const table = parseRules(
    ':FORWARD DROP [0:0]\n[0:0] -A FORWARD -i br-a -j ACCEPT\n[0:0] -A FORWARD -i br-b -o br-c -j DROP\n',
  );
  const third = { ...closed, network: 'net-c', interfaceName: 'br-c' };

  expect(auditForwarding(table, [open, closed, third]).map(({ text }) => text)).toEqual([
    'containers in net-a can reach those in net-b, net-c (rule in chain FORWARD: -i br-a -j ACCEPT)',
  ]);
});

test("detects that Docker's rules are missing", () => {
  expect(audit('')).toEqual([
    expect.stringContaining('missing-rules: net-a: no rule mentions br-a'),
    expect.stringContaining('missing-rules: net-b: no rule mentions br-b'),
  ]);
});

test('detects that published ports are not routed', () => {
  const docker = '[0:0] -A PREROUTING -m addrtype --dst-type LOCAL -j DOCKER\n';

  expect(auditNat(parseRules(docker))).toEqual([]);
  expect(auditNat(parseRules(''))).toMatchObject([{ id: 'missing-rules', severity: 'high' }]);
});

test('evaluates IPv6 rules', () => {
  const table = parseRules(
    ':FORWARD DROP [0:0]\n[0:0] -A FORWARD -s fd00:a::/64 -d fd00:b::/64 -i br-a -j ACCEPT\n[0:0] -A FORWARD -o br-b -j DROP\n',
  );
  const bridges = [
    { ...open, address: 'fd00:a::', allowsTraffic: false },
    { ...closed, address: 'fd00:b::' },
  ];

  expect(auditForwarding(table, bridges).map(({ id }) => id)).toEqual(['networks-connected']);
});
