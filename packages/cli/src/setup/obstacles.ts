// Finds what would get in the way of a server's plan. Everything here is pure.
import { noDockerGroupText } from '../setup-server/protocol.js';
import type { Facts, Unit } from './facts.js';
import type { ServerPlan } from './plan.js';
import { type AgentAddresses, agentPorts, type PortNeed, portProblems } from './ports.js';

/** @param bind The value of `-bind`. */
export function obstaclesTo(plan: ServerPlan, bind: string | undefined): string[] {
  const { units, listeners } = plan.server.facts;
  const addresses = addressesToCheck(plan, bind);
  const ports = [...(addresses ? agentPorts(addresses) : []), ...caddyPorts(plan)];
  return [
    maskProblem('tserf', units.agent) ?? [],
    caddyProblem(plan) ?? [],
    plan.dockerGroup.action === 'join' && !mayHaveDocker(plan.server.facts)
      ? noDockerGroupText
      : [],
    portProblems(ports, listeners),
  ].flat();
}

/**
 * Which addresses a member has after a change depends on files that only it knows. If one of them
 * is taken, that change is undone.
 */
function addressesToCheck(
  { server: { facts, configuration }, membership, write, remove }: ServerPlan,
  bind: string | undefined,
): AgentAddresses | undefined {
  if (membership !== 'keep') return { bind, ...configuration?.addresses };
  return write.length + remove.length === 0 ? facts.addresses : undefined;
}

function caddyProblem({ server, usesCaddy, systemPackages }: ServerPlan): string | undefined {
  if (!usesCaddy) return undefined;
  const unit = server.facts.units.caddy;
  if (unit.state !== 'absent' || systemPackages.some((name) => name.includes('caddy')))
    return maskProblem('caddy', unit);
  return 'it has no caddy.service (pass -install=caddy, or move the caddy entry to the hosts/ directory of the server that runs Caddy)';
}

function maskProblem(name: string, { state }: Unit): string | undefined {
  return state === 'masked'
    ? `${name}.service is masked (run: systemctl unmask ${name})`
    : undefined;
}

function caddyPorts({ server: { facts, configuration }, usesCaddy }: ServerPlan): PortNeed[] {
  if (!usesCaddy) return [];
  const { httpPort, httpsPort, defaultBind } = facts.caddy;
  const need = (option: string, port: number): PortNeed => ({
    protocols: ['tcp'],
    host: defaultBind,
    port,
    unit: 'caddy.service',
    name: 'Caddy',
    setting: `'${option}', both in the caddy plugin and as a global option in the server's /etc/caddy/Caddyfile, which you can create before Caddy is installed`,
  });
  const entries = configuration?.caddyEntries ?? [];
  // Without any known sites, a Caddy that runs has the ports that it needs.
  if (entries.length === 0 && facts.units.caddy.isActive) return [];
  const mayUseHttps = entries.length === 0 || entries.some(({ hasHttps }) => hasHttps);
  return [need('http_port', httpPort), ...(mayUseHttps ? [need('https_port', httpsPort)] : [])];
}

/** Whether a server has the group docker, or may get it from a package that it is about to install. */
function mayHaveDocker({ dockerGroup, missingPackages }: Facts): boolean {
  return dockerGroup !== 'absent' || missingPackages.some((name) => /docker|moby/.test(name));
}
