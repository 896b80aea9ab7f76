import type { FindingId, FirewallFinding } from './finding.js';
import { forward, type Rule, type RuleTable, type Verdict, withoutComment } from './rules.js';

/** The properties of a bridge network that matter to the firewall. */
export interface Bridge {
  readonly network: string;
  /** Name of the interface on the host. */
  readonly interfaceName: string;
  /** An address in the network, in the same family as the rules. */
  readonly address: string;
  /** Whether its containers may talk to each other (`com.docker.network.bridge.enable_icc`). */
  readonly allowsTraffic: boolean;
}

/** Checks what the rules do to packets within each network, and between each pair of networks. */
export function auditForwarding(table: RuleTable, bridges: readonly Bridge[]): FirewallFinding[] {
  const findings: FirewallFinding[] = [];
  if (table.policies.get('FORWARD') === 'ACCEPT') {
    const text = 'the FORWARD policy is ACCEPT, so this machine forwards packets for anyone';
    findings.push(high('forwards-all', text));
  }
  if (table.rules.some(acceptsAll)) {
    const text =
      "a rule in the DOCKER-USER chain accepts all packets, so Docker's own rules never apply";
    findings.push({ id: 'docker-user-accepts-all', severity: 'medium', text });
  }
  for (const bridge of bridges) {
    const { network, interfaceName } = bridge;
    if (table.rules.some(({ text }) => text.split(' ').includes(interfaceName))) {
      findings.push(...auditInside(table, bridge), ...auditOutside(table, bridge, bridges));
    } else {
      const text = `${network}: no rule mentions ${interfaceName}; another engine or firewall has removed Docker's rules (restart Docker), or the engine does not use iptables`;
      findings.push(high('missing-rules', text));
    }
  }
  return findings;
}

/** Checks for Docker's NAT rules, which route published ports to containers. */
export function auditNat({ rules }: RuleTable): FirewallFinding[] {
  if (rules.some(({ chain, text }) => chain === 'PREROUTING' && text.endsWith('-j DOCKER'))) {
    return [];
  }
  const text =
    'the nat table has no Docker rules, so published ports do not work; another program has removed them (restart Docker)';
  return [high('missing-rules', text)];
}

const high = (id: FindingId, text: string): FirewallFinding => ({ id, severity: 'high', text });

function acceptsAll({ chain, text }: Rule): boolean {
  return chain === 'DOCKER-USER' && withoutComment(text) === '-j ACCEPT';
}

/** Checks that containers in one network can reach each other if and only if ICC is enabled. */
function auditInside(table: RuleTable, bridge: Bridge): FirewallFinding[] {
  const { network, allowsTraffic } = bridge;
  const unexpected = verdicts(table, bridge, bridge).find(
    ({ isAccepted }) => isAccepted !== allowsTraffic,
  );
  if (unexpected === undefined) return [];
  const [id, problem] = allowsTraffic
    ? (['icc-off', 'containers cannot reach each other, so the cluster cannot form'] as const)
    : (['icc-on', 'containers can reach each other even though icc is off'] as const);
  return [high(id, `${network}: ${problem}${because(unexpected.rule)}`)];
}

function auditOutside(
  table: RuleTable,
  bridge: Bridge,
  bridges: readonly Bridge[],
): FirewallFinding[] {
  /** The reachable networks, grouped by the rule that accepts the packets. */
  const reached = new Map<Rule | undefined, string[]>();
  for (const other of bridges) {
    if (other === bridge) continue;
    const open = verdicts(table, bridge, other).find(({ isAccepted }) => isAccepted);
    if (open === undefined) continue;
    reached.set(open.rule, [...(reached.get(open.rule) ?? []), other.network]);
  }
  return [...reached].map(([rule, names]) => {
    const text = `containers in ${bridge.network} can reach those in ${names.join(', ')}`;
    return high('networks-connected', text + because(rule));
  });
}

/** Evaluates the first packet of a connection for both TCP and UDP, since gossip uses both. */
function verdicts(table: RuleTable, from: Bridge, to: Bridge): Verdict[] {
  const interfaces = { in: from.interfaceName, out: to.interfaceName };
  return (['tcp', 'udp'] as const).map((protocol) =>
    forward(table, { ...interfaces, from: from.address, to: to.address, protocol }),
  );
}

function because(rule: Rule | undefined): string {
  if (rule === undefined) return ' (policy of the FORWARD chain)';
  return ` (rule in chain ${rule.chain}: ${rule.text})`;
}
