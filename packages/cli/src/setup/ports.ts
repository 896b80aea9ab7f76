// Finds the programs that hold a port which the agent or Caddy needs. Everything here is pure.
import { z } from '@tserf/agent/plugin';

/** A socket that listens on a server. */
export interface Listener {
  readonly protocol: string;
  /** An IPv4 address, `*` for all addresses, or another IPv6 address in hexadecimal. */
  readonly host: string;
  readonly port: number;
  /** Empty if its process belongs to no service. */
  readonly unit: string;
  readonly program: string;
}

/** A port that a service must be able to listen on. */
export interface PortNeed {
  readonly protocols: readonly ('tcp' | 'udp')[];
  /** Undefined for all addresses. */
  readonly host: string | undefined;
  readonly port: number;
  readonly unit: string;
  /** How a message names the service, and the setting that would move it. */
  readonly name: string;
  readonly setting: string;
}

const address = z.string().optional();

export const agentAddressesSchema = z.object({
  bind: address,
  rpc_addr: address,
  http_addr: address,
  health_addr: address,
});

export type AgentAddresses = z.output<typeof agentAddressesSchema>;

/** Reads `PROTOCOL ADDRESS:PORT UNIT PROGRAM`, with the address and port as in proc_net(5). */
export function listenerOf(line: string): Listener {
  const [protocol = '', local = '', unit = '', ...program] = line.split(' ');
  const [host = '', port = ''] = local.split(':');
  return {
    protocol,
    host: hostOf(host),
    port: Number.parseInt(port, 16),
    unit,
    program: program.join(' '),
  };
}

/** Returns the ports of an agent with these settings. */
export function agentPorts(addresses: AgentAddresses): PortNeed[] {
  const { bind, rpc_addr, http_addr, health_addr } = addresses;
  const settings = {
    bind: bind || '0.0.0.0',
    rpc_addr: rpc_addr || '127.0.0.1:7373',
    http_addr,
    health_addr,
  };
  return Object.entries(settings).flatMap(([key, text]): PortNeed | [] => {
    const isGossip = key === 'bind';
    const [, host = '', port = isGossip ? '7946' : undefined] =
      /^(\[.*\]|[^:]*)(?::(\d+))?$/.exec(text ?? '') ?? [];
    if (port === undefined) return [];
    return {
      protocols: isGossip ? ['tcp', 'udp'] : ['tcp'],
      host: ['', '0.0.0.0', '[::]'].includes(host) ? undefined : host,
      port: Number(port),
      unit: 'tserf.service',
      name: 'the agent',
      setting: isGossip ? "'bind' or -bind" : `'${key}'`,
    };
  });
}

/** Describes each needed port that another program has. */
export function portProblems(needs: readonly PortNeed[], listeners: readonly Listener[]): string[] {
  return needs.flatMap((need) => {
    const rival = listeners.find((listener) => isInTheWay(listener, need));
    if (rival === undefined) return [];
    const program = rival.unit ? `${rival.program} (${rival.unit})` : rival.program;
    return `${program} listens on port ${need.port}, which ${need.name} needs (stop and disable that program, or choose another port with ${need.setting})`;
  });
}

function isInTheWay({ protocol, host, port, unit }: Listener, need: PortNeed): boolean {
  if (port !== need.port || unit === need.unit) return false;
  if (!need.protocols.some((each) => each === protocol)) return false;
  return host === '*' || need.host === undefined || host === need.host;
}

/** Both supported architectures are little-endian. */
function hostOf(hex: string): string {
  if (/^0+$/.test(hex)) return '*';
  const ipv4 = /^(?:0{16}FFFF0000)?([\dA-F]{8})$/.exec(hex)?.[1];
  return ipv4 === undefined ? hex : Buffer.from(ipv4, 'hex').reverse().join('.');
}
