import { joinHostPort, splitHostPort } from '@tserf/core/internal';
import type { AgentConfig } from '../config/agent-config.js';

interface BoundPorts {
  readonly bindAddress: { readonly port: number };
  readonly rpcAddress: { readonly port: number };
}

/**
 * Returns the lines below `==> Serf agent running!`, without indentation. They match Serf's
 * (protocol/agent §7.3) because scripts parse them. If port 0 is configured, they show the port
 * that the system picked.
 */
export function bannerLines(
  config: AgentConfig,
  { bindAddress, rpcAddress }: BoundPorts,
): string[] {
  const addressText = ({ host, port }: AgentConfig['bind']) =>
    joinHostPort(host, port || bindAddress.port);
  const rpc = splitHostPort(config.rpcAddr);
  const isEncrypted = config.encryptionKey !== undefined || config.keyringFile !== undefined;
  return [
    labeled('Node name', `'${config.node}'`),
    labeled('Bind addr', `'${addressText(config.bind)}'`),
    // Serf does not align this line.
    ...(config.advertise ? [`Advertise addr: '${addressText(config.advertise)}'`] : []),
    labeled('RPC addr', `'${joinHostPort(rpc.host, Number(rpc.port) || rpcAddress.port)}'`),
    labeled('Encrypted', String(isEncrypted)),
    labeled('Snapshot', String(config.snapshotPath !== undefined)),
    labeled('Profile', config.profile),
    labeled('Message Compression Enabled', String(config.compression)),
    ...(config.discover === '' ? [] : [labeled('mDNS cluster', config.discover)]),
  ];
}

function labeled(label: string, value: string): string {
  return `${label.padStart(27)}: ${value}`;
}
