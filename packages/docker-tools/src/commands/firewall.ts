import {
  bool,
  choice,
  commandTable,
  defineCommandGroup,
  formatTable,
  showValue,
} from '@tserf/command';
import { exitCodeOf, failOnFlag, findingTable } from '@tserf/command/operations';
import { auditFirewall, firewallRules } from '../firewall/audit.js';
import { defineEngineCommand } from './common/engine.js';

const audit = defineEngineCommand({
  usage: 'docker firewall audit [options]',
  description:
    'Looks for gaps in container isolation. Evaluates the firewall rules for traffic within and between all networks, and reports the rule that allows it. Also checks published ports and settings, and tests whether agents accept unauthenticated RPC. Requires root, iptables and a local engine.',
  flags: { ...failOnFlag('medium') },
  isReadOnly: true,
  async run({ flags }, { engine }) {
    const findings = await auditFirewall(engine);
    const json = findings.map((finding) => ({ ...finding }));
    return { text: findingTable(findings), json, exitCode: exitCodeOf(findings, flags['fail-on']) };
  },
});

const show = defineEngineCommand({
  usage: 'docker firewall show [options]',
  description:
    "Lists this machine's firewall rules by chain, with their packet counters. Requires root, iptables and a local engine.",
  flags: {
    table: choice('TABLE', 'The iptables table: filter or nat.', ['filter', 'nat']),
    ipv6: bool('Show the rules for IPv6.', false),
  },
  isReadOnly: true,
  async run({ flags }, { engine }) {
    const kind = flags.ipv6 ? 'ipv6' : 'ipv4';
    const { policies, rules, warning } = await firewallRules(engine, flags.table, kind);
    const ends = [...policies].map(([chain, policy]) => [chain, '-', `otherwise ${policy}`]);
    const rows = rules.map(({ chain, packets, text }) => [chain, packets, text]);
    const text = formatTable(['CHAIN', 'PACKETS', 'RULE'], [...rows, ...ends]);
    const json = { policies, rules: rules.map((rule) => ({ ...rule })) };
    return { text, json, note: warning && `Warning: ${showValue(warning)}` };
  },
});

export const command = defineCommandGroup({
  name: 'docker firewall',
  description: 'Checks how well the containers on this machine are isolated.',
  commands: commandTable({
    audit: ['Finds open ports and networks that are not isolated', async () => audit],
    show: ['Lists firewall rules with their counters', async () => show],
  }),
});
