import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { isIP } from 'node:net';
import { OperationError } from '@tserf/core/internal';
import type Docker from 'dockerode';
import type { Engine } from '../engine/engine.js';
import { unlessNotFound } from '../engine/engine-error.js';
import { inParallel } from '../engine/in-parallel.js';
import { requireLocal } from '../engine/locality.js';
import { hasInterface } from '../network/host-interfaces.js';
import { listNetworks, type Network } from '../network/networks.js';
import { auditContainer, auditRpc } from './containers.js';
import type { FirewallFinding } from './finding.js';
import { auditForwarding, auditNat, type Bridge } from './forwarding.js';
import { type AddressKind, type RulesRead, readRules } from './read-rules.js';

/**
 * Looks for gaps in container isolation. Evaluates the host's firewall rules for traffic within and
 * between all networks, checks published ports and settings, and tests whether agents accept
 * unauthenticated RPC. Requires root, iptables and a local engine. Rejects with `OperationError`.
 */
export async function auditFirewall(docker: Engine): Promise<readonly FirewallFinding[]> {
  const networks = await localNetworks(docker);
  const info: EngineInfo = await docker.info();
  const containers = await inspectAll(docker);
  const open = await inParallel(containers, 8, auditRpc);
  return [
    ...(usesNftables(info) ? [] : await auditRules(networks)),
    ...auditEngine(info),
    ...((await filtersBridges()) ? [] : auditUnfiltered(networks)),
    ...networks.flatMap((network) => {
      const inside = containers.filter(
        ({ NetworkSettings }) => network.name in NetworkSettings.Networks,
      );
      return auditNetwork(network, inside.length);
    }),
    ...containers.flatMap(auditContainer),
    ...open.flat(),
  ];
}

/**
 * Reads one iptables table of the engine's host. Requires root, iptables and a local engine.
 * Rejects with `OperationError`.
 */
export async function firewallRules(
  docker: Engine,
  table: 'filter' | 'nat',
  kind: AddressKind,
): Promise<RulesRead> {
  await localNetworks(docker);
  const rules = await readRules(table, kind);
  return usesNftables(await docker.info()) ? { ...rules, warning: nftablesText } : rules;
}

/** Lists the engine's bridge networks. Rejects if the engine isn't local. */
async function localNetworks(docker: Engine): Promise<readonly Network[]> {
  await requireLocal(docker, 'read the firewall rules');
  const networks = (await listNetworks(docker)).filter(({ driver }) => driver === 'bridge');
  if (networks.every(({ interfaceName }) => hasInterface(interfaceName))) return networks;
  const text = `the bridges of the Docker Engine at ${docker.name} are not visible here`;
  throw new OperationError('UNREACHABLE', text, {
    remedy: 'run this on the Docker host, where the firewall rules are',
  });
}

async function auditRules(networks: readonly Network[]): Promise<FirewallFinding[]> {
  const findings: FirewallFinding[] = [];
  for (const kind of ['ipv4', 'ipv6'] as const) {
    const bridges = networks.flatMap((network) => bridgeOf(network, kind));
    if (bridges.length === 0) continue;
    const rules = await readRules('filter', kind);
    const prefix = kind === 'ipv6' ? 'IPv6: ' : '';
    // Docker may have no NAT rules for IPv6.
    if (kind === 'ipv4') findings.push(...auditNat(await readRules('nat')));
    for (const finding of auditForwarding(rules, bridges)) {
      findings.push({ ...finding, text: prefix + finding.text });
    }
    if (rules.warning === undefined) continue;
    const text = `${prefix}additional rules may apply: ${rules.warning}`;
    findings.push({ id: 'other-rules', severity: 'low', text });
  }
  return findings;
}

/**
 * Describes a network for one address family. Returns nothing if it has no subnet in that family.
 */
function bridgeOf(network: Network, kind: AddressKind): Bridge[] {
  const { name, interfaceName = '', allowsTraffic, subnets } = network;
  const bases = subnets.map((subnet) => subnet.split('/')[0] ?? '');
  const address = bases.find((base) => isIP(base) === (kind === 'ipv4' ? 4 : 6));
  return address === undefined ? [] : [{ network: name, interfaceName, address, allowsTraffic }];
}

interface EngineInfo {
  readonly Warnings?: readonly string[] | null;
  /** Absent before Docker 28.2, which always uses iptables. */
  readonly FirewallBackend?: { readonly Driver?: string } | null;
}

const nftablesText =
  'the engine uses nftables, but this command only reads iptables rules (see "nft list ruleset")';

function usesNftables({ FirewallBackend }: EngineInfo): boolean {
  return FirewallBackend?.Driver?.startsWith('nftables') === true;
}

export function auditEngine(info: EngineInfo): FirewallFinding[] {
  const findings: FirewallFinding[] = [];
  if (usesNftables(info)) {
    const text = `cannot tell whether networks are isolated: ${nftablesText}`;
    findings.push({ id: 'unknown-rules', severity: 'high', text });
  }
  for (const warning of info.Warnings ?? []) {
    // Keep only the first line, since the rest is advice.
    const [text] = /API is accessible on .*/.exec(warning) ?? [];
    if (text !== undefined) findings.push({ id: 'open-engine', severity: 'high', text });
  }
  return findings;
}

/** Asks the kernel, because Docker 28 no longer does. The setting is missing without its module. */
async function filtersBridges(): Promise<boolean> {
  const path = '/proc/sys/net/bridge/bridge-nf-call-iptables';
  return existsSync(path) && (await readFile(path, 'utf8')).trim() === '1';
}

/** Finds the networks whose isolation has no effect if the kernel doesn't filter bridges. */
export function auditUnfiltered(
  networks: readonly Pick<Network, 'name' | 'allowsTraffic'>[],
): FirewallFinding[] {
  return networks
    .filter(({ allowsTraffic }) => !allowsTraffic)
    .map(({ name }) => ({
      id: 'bridge-not-filtered',
      severity: 'high',
      text: `${name}: icc is off, but the kernel does not filter packets within a bridge (net.bridge.bridge-nf-call-iptables)`,
    }));
}

/** Checks the settings of a network that has `containers` running containers. */
export function auditNetwork(
  { name, allowsTraffic, isMasqueraded }: Pick<Network, 'name' | 'allowsTraffic' | 'isMasqueraded'>,
  containers: number,
): FirewallFinding[] {
  const findings: FirewallFinding[] = [];
  if (!isMasqueraded) {
    const text = `${name}: masquerade is off, so other networks see the addresses of its containers`;
    findings.push({ id: 'no-masquerade', severity: 'low', text });
  }
  if (!allowsTraffic && containers > 1) {
    const text = `${name}: containers cannot reach each other because icc is off, so their agents cannot form a cluster`;
    findings.push({ id: 'icc-off', severity: 'low', text });
  }
  return findings;
}

async function inspectAll(docker: Engine): Promise<readonly Docker.ContainerInspectInfo[]> {
  const running = await docker.listContainers();
  // A container may be removed in the meantime.
  const found = await inParallel(running, 8, ({ Id }) =>
    unlessNotFound(docker.getContainer(Id).inspect()),
  );
  return found.filter((container) => container !== undefined);
}
