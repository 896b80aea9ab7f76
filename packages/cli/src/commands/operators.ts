import { readInventory } from '@tserf/agent/experimental';
import {
  type Command,
  CommandError,
  commandTable,
  defineAgentCommand,
  defineCommandGroup,
  formatTable,
  showValue,
  toJson,
} from '@tserf/command';
import { groupNodes, isoTime } from '@tserf/command/experimental';
import { askAllOperators, type NodeReport } from '@tserf/command/signing';
import { errorText } from '@tserf/core/internal';
import { fingerprintOf, parseTrust, roleProblems } from '@tserf/signing';
import type { Catalog } from '../discovery/catalog.js';

export function operatorsCommand(catalog: Catalog): Command {
  const change = (name: keyof typeof import('../operators/change-commands.js')) => async () => {
    const push = await catalog.find('push')?.load();
    if (push === undefined) throw new CommandError('this installation has no "push" command');
    return (await import('../operators/change-commands.js'))[name](push);
  };
  return defineCommandGroup({
    name: 'operators',
    description: [],
    commands: commandTable({
      add: ['Grants roles to a key on all nodes', change('addCommand')],
      remove: ['Removes a person or an authority from all nodes', change('removeCommand')],
      revoke: ['Revokes a key, with all its certificates', change('revokeCommand')],
      sign: ["Resends this agent's operators file to all nodes", change('signCommand')],
    }),
    otherwise: listCommand,
  });
}

const listCommand = defineAgentCommand({
  usage: 'operators [options]',
  description: [
    'Shows who may sign which commands for which nodes, and any differences between nodes. Comments and line order in the operators files are ignored.',
    'Exits with 1 if a node does not respond or cannot read its files.',
  ],
  examples: [['tserf operators', 'Check that a key has been removed from all nodes.']],
  failure: 'Error retrieving operators',
  scope: 'cluster',
  explainExtra: (_, word) =>
    `unknown command "operators ${word}" (use add, remove, revoke or sign, or no subcommand to list the operators)`,
  async run(_context, client) {
    const summary = summarize((await askAllOperators(client, readInventory)).map(read));
    const exitCode = summary.problems.length > 0 ? 1 : 0;
    return { text: textOf(summary), json: toJson(summary), exitCode };
  },
});

function read({ node, report, problem }: NodeReport) {
  if (!report?.texts) return { node, problem: problem ?? report?.problem };
  try {
    const trust = parseTrust(report.texts, report.files);
    const revoked = new Set(trust.revoked.map(fingerprintOf));
    const operators = trust.signers.map((signer) => ({
      name: signer.principals,
      roles: signer.namespaces.split(',').sort(),
      key: fingerprintOf(signer.key),
      isAuthority: signer.isAuthority,
      isRevoked: revoked.has(fingerprintOf(signer.key)),
      validAfter: isoTime(signer.validAfterMs),
      validBefore: isoTime(signer.validBeforeMs),
    }));
    const warnings = roleProblems(trust.signers, report.pluginRoles);
    return { node, rules: { ...report, operators, revoked: [...revoked], warnings } };
  } catch (error) {
    return { node, problem: errorText(error) };
  }
}

type Node = ReturnType<typeof read>;

function summarize(all: readonly Node[]) {
  const collect = <Value extends object>(select: (node: Node) => readonly Value[] | undefined) =>
    groupNodes(
      all.flatMap((each) => (select(each) ?? []).map((value) => [each.node, value] as const)),
    ).map(({ value, nodes }) => ({ ...value, nodes }));
  const nodes = all.filter(({ rules }) => rules).map(({ node }) => node);
  const rules = {
    operators: collect(({ rules }) => rules?.operators),
    revoked: collect(({ rules }) => rules?.revoked.map((key) => ({ key }))),
    trustDomains: collect(({ rules }) => rules && [{ name: rules.trustDomain }]),
    signatures: collect(({ rules }) => rules && [{ mode: rules.signatures }]),
  };
  const differences = (Object.keys(rules) as (keyof typeof rules)[]).filter((part) =>
    rules[part].some((row) => row.nodes.length < nodes.length),
  );
  return {
    nodes,
    ...rules,
    differences,
    without: all.filter(({ rules, problem }) => !rules && !problem).map(({ node }) => node),
    warnings: collect(({ rules }) => rules?.warnings.map((warning) => ({ warning }))),
    problems: collect(({ problem }) => (problem ? [{ problem }] : [])),
  };
}

const partNames = {
  operators: 'operators',
  revoked: 'revoked keys',
  trustDomains: "'trust_domain'",
  signatures: "'signatures'",
};

function textOf(summary: ReturnType<typeof summarize>): string {
  const { operators, revoked, trustDomains, signatures, differences, without, problems } = summary;
  const allNodes = [...summary.nodes, ...without, ...problems.flatMap(({ nodes }) => nodes)];
  const on = (nodes: readonly string[]) => {
    const others = allNodes.filter((node) => !nodes.includes(node));
    if (others.length === 0) return 'all nodes';
    return 2 * others.length < nodes.length ? `all except ${others.join(', ')}` : nodes.join(', ');
  };
  const rows = operators.map(({ name, roles, key, nodes, validAfter, validBefore, ...line }) => {
    const grantParts = [
      roles.join(','),
      validAfter && `from ${validAfter}`,
      validBefore && `until ${validBefore}`,
    ];
    const rolesText = line.isRevoked ? 'none: revoked' : grantParts.filter(Boolean).join(' ');
    return [line.isAuthority ? `${name} (certificates)` : name, rolesText, key, on(nodes)];
  });
  const differing = differences.map((part) => partNames[part]).join(', ');
  const lines = [
    ...revoked.map(({ key, nodes }) => `Revoked: ${key} on ${on(nodes)}`),
    ...trustDomains.map(({ name, nodes }) => `Trust domain: ${name} on ${on(nodes)}`),
    ...signatures.map(({ mode, nodes }) => `Signatures: ${mode} on ${on(nodes)}`),
    differing && `The nodes differ in: ${differing}`,
    without.length > 0 ? `No 'operators' setting on ${on(without)}` : '',
    ...summary.warnings.map(({ warning, nodes }) => `Warning on ${on(nodes)}: ${warning}`),
    ...problems.map(({ problem, nodes }) => `Problem on ${on(nodes)}: ${problem}`),
  ];
  const table = rows.length > 0 ? [formatTable(['NAME', 'ROLES', 'KEY', 'ON'], rows), ''] : [];
  return [...table, ...lines.filter(Boolean).map(showValue)].join('\n');
}
