import type { ConfigOf, SettingsOf, SettingTable } from '../config/setting.js';

export const rpcSettings = {
  rpc_addr: {
    field: 'rpcAddr',
    type: 'text',
    flag: 'rpc-addr=ADDR',
    default: '127.0.0.1:7373',
    about: 'Address of the RPC listener, which other commands use to talk to the agent: HOST:PORT.',
  },
  rpc_socket: {
    field: 'rpcSocket',
    type: 'file',
    flag: 'rpc-socket=FILE',
    isOwn: true,
    about: "Unix socket for RPC. The agent's user and group have full access through this socket.",
    more: 'See [access](../guides/access.md#the-socket).',
  },
} as const satisfies SettingTable;

export type RpcSettings = SettingsOf<typeof rpcSettings>;
export type RpcConfig = ConfigOf<typeof rpcSettings>;
