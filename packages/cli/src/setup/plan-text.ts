import { shellWord, shortList } from '@tserf/core/internal';
import semver from 'semver';
import type { Report } from '../setup-server/protocol.js';
import { caddyPlugin } from './configuration.js';
import type { Facts, Unit } from './facts.js';
import { packageKind, type ServerPlan } from './plan.js';
import type { ServerPackage } from './released-package.js';

const listLimit = 12;

/** Describes what will change on a server. Empty if nothing will. */
export function changesText(plan: ServerPlan): string[] {
  const { server, tserfPackage, membership } = plan;
  const { outsider, isRunning, version, deletedPaths, selfManaged, units } = server.facts;
  const listed = (verb: string, names: readonly string[]) =>
    names.length > 0 && `${verb} ${shortList(names, listLimit)}`;
  return [
    tserfPackage !== undefined && packageText(tserfPackage, version),
    listed('restore', deletedPaths),
    listed('install', plan.systemPackages),
    outsider !== undefined && `add ${outsider} to the group tserf`,
    plan.dockerGroup.action === 'join' &&
      'add the agent to the group docker, which makes it root in effect',
    plan.dockerGroup.action === 'leave' &&
      'remove the agent from the group docker, since no container app is left',
    membership !== 'keep' && `${membership} the cluster`,
    listed(
      'write',
      plan.write.map(({ name }) => name),
    ),
    listed('remove', plan.remove),
    plan.becomesSelfManaged &&
      (selfManaged === 'partly'
        ? 'restore the files of -self-managed'
        : 'let the agent change its own configuration and version'),
    units.agent.state === 'disabled' && 'enable the agent',
    membership === 'keep' && !isRunning && 'start the agent',
    isRunning && isStopped(units.controlSocket) && 'start tserf-control.socket',
    plan.usesCaddy && units.caddy.state === 'disabled' && 'enable Caddy',
    plan.usesCaddy && isStopped(units.caddy) && 'start Caddy',
    plan.restoresCaddyDropIn && "restore Caddy's drop-in",
  ].filter((line) => line !== false);
}

/** Says what else the user should know about the plans. */
export function notesText(plans: readonly ServerPlan[]): string[] {
  const notes = plans.flatMap((plan) => [
    ...(plan.server.configuration?.notes ?? []),
    ...webSocketNotes(plan),
    ...dockerGroupNotes(plan),
  ]);
  return [...new Set(notes)].map((note) => `Note: ${note}`);
}

/** Says how to undo the plan's new package, after a failure. Empty if the server had none before. */
export function wayBackText({ server: { address, facts } }: ServerPlan): string[] {
  if (facts.packageHash === undefined) return [];
  // After a failed upgrade, the installed version is the broken one, which systemd keeps restarting.
  const hasResponded = typeof facts.membership !== 'string' && facts.membership.nodes.length > 0;
  const previous =
    hasResponded && facts.version !== undefined
      ? `tserf ${facts.version}`
      : 'the last tserf that worked there';
  return [
    `${address} keeps the new package. To go back, repeat this command with -package=OLD, where OLD is the package of ${previous} ("npm run package -- ${packageKind(facts)}" builds it from that source).`,
  ];
}

/** A server's report, with the ports that its Caddyfile gives Caddy. */
export type SetUpServer = Report & Pick<Facts['caddy'], 'httpPort' | 'httpsPort'>;

/** Says which ports the servers need. */
export function portsText(reports: readonly SetUpServer[]): string[] {
  const members = reports.at(-1)?.members ?? [];
  const nodesWith = (plugin: string, among = reports) =>
    shortList(
      among.filter(({ plugins }) => plugins.includes(plugin)).map(({ node }) => node),
      listLimit,
    );
  const webPortsOf = ({ httpPort, httpsPort }: SetUpServer) => `${httpPort} and ${httpsPort}`;
  const gossip = [...new Set(members.map(({ port }) => port))].join(', ');
  const addresses = shortList(members.map(({ address }) => address).sort(), listLimit);
  const lines = ['Open these ports in your firewall, besides SSH:'];
  for (const ports of new Set(reports.map(webPortsOf))) {
    const withPorts = reports.filter((each) => webPortsOf(each) === ports);
    const proxies = nodesWith('caddy', withPorts);
    if (proxies) lines.push(`  ${ports} TCP on ${proxies}, to everyone`);
  }
  const peers = members.length > 1 ? `: ${addresses}` : ', once there are several';
  lines.push(`  ${gossip} TCP and UDP, only between the servers${peers}`);
  if (nodesWith('deploy'))
    lines.push(
      `  23000-23999 TCP (apps) on ${nodesWith('deploy')}, only to a proxy on another server`,
    );
  return lines;
}

/** Says which grants the servers are waiting for. */
export function grantsText(reports: readonly Report[]): string[] {
  return [...new Set(reports.flatMap(({ lacksSecrets }) => lacksSecrets))].flatMap((app) => {
    const nodes = reports
      .filter(({ lacksSecrets }) => lacksSecrets.includes(app))
      .map(({ node }) => node);
    return [
      `${app} needs its secrets before it can run on ${shortList(nodes, listLimit)}:`,
      `  tserf secret grant ${shellWord(app)}`,
    ];
  });
}

function packageText({ source, version }: ServerPackage, installed: string | undefined): string {
  const install = `install tserf ${version ?? 'of an unknown version'}`;
  if (installed === undefined) return `${install} (${source})`;
  if (version === undefined || version === installed)
    return `${install} over ${installed} (${source})`;
  const verb = semver.lt(version, installed) ? 'downgrade' : 'upgrade';
  return `${verb} tserf from ${installed} to ${version} (${source})`;
}

function isStopped({ isActive, state }: Unit): boolean {
  return !isActive && (state === 'enabled' || state === 'disabled');
}

function dockerGroupNotes({ server, dockerGroup }: ServerPlan): string[] {
  if (dockerGroup.action !== 'keep' || dockerGroup.reason === undefined) return [];
  return [
    `the agent on ${server.address} stays in the group docker, and so root in effect, because ${dockerGroup.reason}`,
  ];
}

function webSocketNotes({ server, write, remove, restoresCaddyDropIn }: ServerPlan): string[] {
  const { version, hasSites, configFiles } = server.facts.caddy;
  if (!hasSites || !server.facts.units.caddy.isActive) return [];
  if (version === undefined || semver.gte(version, '2.7.0')) return [];
  const mayReload =
    restoresCaddyDropIn ||
    [...write.map(({ name }) => name), ...remove].some((name) => configFiles.includes(name)) ||
    write.some(({ base64 }) => Buffer.from(base64, 'base64').includes(caddyPlugin));
  if (!mayReload) return [];
  return [
    `a change of the sites on ${server.address} closes all its WebSockets, because it has Caddy ${version} (2.7 and later keep them open)`,
  ];
}
