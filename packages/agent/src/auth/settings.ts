import type { ConfigOf, SettingsOf, SettingTable } from '../config/setting.js';
import type { TokenSettings } from './token-schema.js';

export const accessSettings = {
  rpc_auth: {
    field: 'rpcAuth',
    type: 'text',
    flag: 'rpc-auth=TOKEN',
    default: '',
    isSecret: true,
    isVerbatim: true,
    about: 'Token that RPC clients must present.',
    more: 'Prefer a configuration file, because other users on the machine can see command-line flags. (Serf has no such flag.)',
  },
  rpc_anonymous: {
    field: 'rpcAnonymous',
    type: 'text',
    flag: 'rpc-anonymous=ACCESS',
    default: 'auto',
    choices: ['auto', 'all', 'read', 'none'],
    isReloadable: true,
    isOwn: true,
    about: 'Permissions of TCP clients that present no token: all, read, none or auto.',
    more: '`auto` means `read` if the agent has `handlers`, `operators` or `tokens`, and `all` otherwise. If `rpc_auth` is set, the value is always `none`.',
  },
  tokens: {
    field: 'tokens',
    type: 'entries',
    isReloadable: true,
    isOwn: true,
    about: 'Client tokens, each with a name, its SHA-256 hash, and the permissions it grants.',
    more: 'See [access](../guides/access.md#tokens).',
  },
} as const satisfies SettingTable;

export type AccessSettings = SettingsOf<typeof accessSettings, TokenSettings>;
export type AccessConfig = ConfigOf<typeof accessSettings, TokenSettings>;
