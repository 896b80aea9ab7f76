import {
  bool,
  choice,
  commandTable,
  defineCommandGroup,
  formatTable,
  showValue,
} from '@tserf/command';
import { exitCodeOf, failOnFlag, findingTable } from '@tserf/command/operations';
import { defineEngineCommand } from './common/engine.js';

const audit = defineEngineCommand({
  usage: 'docker firewall audit [options]',
  description:
    'Looks for gaps between the containers on this machine. Follows the rules of the packet filter for packets within and between all networks, and names the rule that lets them through. Also checks published ports and settings, and tries whether agents take commands without a key. Needs root, iptables, and the engine on this machine.',
  flags: { ...failOnFlag('medium') },
  changesNothing: true,
  async run({ flags }, { tools, engine }) {
    const findings = await tools.auditFirewall(engine);
    const json = findings.map((finding) => ({ ...finding }));
    return { text: findingTable(findings), json, exitCode: exitCodeOf(findings, flags['fail-on']) };
  },
});

const show = defineEngineCommand({
  usage: 'docker firewall show [options]',
  description:
    "Lists the rules of this machine's packet filter, chain by chain, with the number of packets that have matched. Needs root, iptables and the engine on this machine.",
  flags: {
    table: choice('TABLE', 'filter decides what may pass, nat changes addresses.', [
      'filter',
      'nat',
    ]),
    ipv6: bool('Show the rules for IPv6.', false),
  },
  changesNothing: true,
  async run({ flags }, { tools, engine }) {
    const kind = flags.ipv6 ? 'ipv6' : 'ipv4';
    const { policies, rules, warning } = await tools.firewallRules(engine, flags.table, kind);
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
    audit: ['Finds networks that reach each other, and open ports', async () => audit],
    show: ['Lists the rules of the packet filter, with their counters', async () => show],
  }),
});
