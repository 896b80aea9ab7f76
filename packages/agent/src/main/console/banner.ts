import { joinHostPort, splitHostPort } from '@tserf/core/internal';
import type { AgentConfig } from '../config/agent-config.js';

interface BoundPorts {
  readonly bindAddress: { readonly port: number };
  readonly rpcAddress: { readonly port: number };
}

/**
 * The lines below `==> Serf agent running!`, without their indentation. They are Serf's (protocol/agent §7.3), because
 * programs read them. Where port 0 is configured, they show the port that the system chose.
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
    labelled('Node name', `'${config.node}'`),
    labelled('Bind addr', `'${addressText(config.bind)}'`),
    // Serf does not align this line.
    ...(config.advertise ? [`Advertise addr: '${addressText(config.advertise)}'`] : []),
    labelled('RPC addr', `'${joinHostPort(rpc.host, Number(rpc.port) || rpcAddress.port)}'`),
    labelled('Encrypted', String(isEncrypted)),
    labelled('Snapshot', String(config.snapshotPath !== undefined)),
    labelled('Profile', config.profile),
    labelled('Message Compression Enabled', String(config.compression)),
    ...(config.discover === '' ? [] : [labelled('mDNS cluster', config.discover)]),
  ];
}

function labelled(label: string, value: string): string {
  return `${label.padStart(27)}: ${value}`;
}
