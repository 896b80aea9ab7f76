import { Client, RpcError } from '@tserf/client';
import { isLoopback, joinHostPort } from '@tserf/core/internal';
import type Docker from 'dockerode';
import type { FirewallFinding } from './finding.js';

const defaultRpcPort = '7373';

/** The timeout can be short, because an agent that is listening responds immediately. */
const responseTimeoutMs = 2_000;

type Facts = Pick<Docker.ContainerInspectInfo, 'Name' | 'Args'> & {
  readonly HostConfig: Pick<Docker.HostConfig, 'NetworkMode' | 'Privileged'>;
  readonly NetworkSettings: Pick<Docker.ContainerInspectInfo['NetworkSettings'], 'Ports'>;
};

type RpcFacts = Pick<Docker.ContainerInspectInfo, 'Name' | 'Args'> & {
  readonly NetworkSettings: {
    readonly Networks: Readonly<Record<string, { readonly IPAddress: string }>>;
  };
};

/** Checks the ports and settings of a running container. */
export function auditContainer({
  Name,
  Args,
  HostConfig,
  NetworkSettings,
}: Facts): FirewallFinding[] {
  const name = Name.slice(1);
  const rpcPort = rpcPortIn(Args);
  const findings: FirewallFinding[] = [];
  for (const [port, bindings] of Object.entries(NetworkSettings.Ports ?? {})) {
    const open = bindings?.find(({ HostIp }) => !isLoopback(HostIp));
    if (open === undefined) continue;
    const address = joinHostPort(open.HostIp || '0.0.0.0', open.HostPort);
    const text = `${name}: other machines can reach port ${port} at ${address}; INPUT rules, such as those of ufw, do not apply to it (restrict it in the DOCKER-USER chain, or publish it on 127.0.0.1)`;
    const severity = port === `${rpcPort}/tcp` ? 'high' : 'medium';
    findings.push({ id: 'open-port', severity, text });
  }
  const { NetworkMode, Privileged } = HostConfig;
  if (NetworkMode === 'host') {
    const text = `${name}: uses the host network`;
    findings.push({ id: 'host-network', severity: 'medium', text });
  }
  if (Privileged === true) {
    const text = `${name}: is privileged, so it can modify the host`;
    findings.push({ id: 'privileged', severity: 'medium', text });
  }
  if (NetworkMode === 'default' || NetworkMode === 'bridge') {
    const text = `${name}: is in Docker's default network, where all containers can reach each other`;
    findings.push({ id: 'default-network', severity: 'low', text });
  }
  return findings;
}

/** Returns the port from the agent's last `-rpc-addr`, which overrides earlier ones. */
function rpcPortIn(args: readonly string[]): string {
  const [, port = defaultRpcPort] = /.*\s--?rpc-addr[=\s]\S*:(\d+)/s.exec(args.join(' ')) ?? [];
  return port;
}

/** Tries to list an agent's members without authentication, as any neighboring container could. */
export async function auditRpc({
  Name,
  Args,
  NetworkSettings,
}: RpcFacts): Promise<FirewallFinding[]> {
  const rpcPort = rpcPortIn(Args);
  for (const { IPAddress } of Object.values(NetworkSettings.Networks)) {
    if (!IPAddress || !(await allowsAnonymousRpc(`${IPAddress}:${rpcPort}`))) continue;
    const text = `${Name.slice(1)}: its agent accepts commands from anyone who can reach ${IPAddress}:${rpcPort} (set -rpc-auth, or bind RPC to 127.0.0.1)`;
    return [{ id: 'open-rpc', severity: 'high', text }];
  }
  return [];
}

async function allowsAnonymousRpc(address: string): Promise<boolean> {
  const limits = { connectTimeoutMs: responseTimeoutMs, replyTimeoutMs: responseTimeoutMs };
  try {
    const client = await Client.connect({ address, ...limits });
    try {
      await client.members();
      return true;
    } finally {
      await client.close();
    }
  } catch (error) {
    if (error instanceof RpcError) return false;
    throw error;
  }
}
