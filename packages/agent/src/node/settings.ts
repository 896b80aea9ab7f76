import type { ConfigOf, SettingsOf, SettingTable } from '../config/setting.js';

export const identitySettings = {
  node_name: {
    field: 'node',
    type: 'text',
    flag: 'node=NAME',
    defaultText: 'the host name',
    isVerbatim: true,
    about: 'Name of this node, unique in the cluster.',
    more: 'An agent with state [keeps its name](../guides/service.md#rename-or-clone-a-server) when the host name changes.',
  },
  tags: {
    field: 'tags',
    type: 'tags',
    flag: 'tag=KEY=VALUE',
    isReloadable: true,
    isVerbatim: true,
    about:
      'Tags of this node, visible to every member. Limited to 512 bytes in total when encoded.',
    more: 'In the flag, the first `=` separates the name from the value.',
  },
  role: {
    type: 'text',
    flag: 'role=ROLE',
    isReloadable: true,
    isVerbatim: true,
    isDeprecated: true,
    about: 'Deprecated: sets the tag "role".',
  },
  tags_file: {
    field: 'tagsFile',
    type: 'file',
    flag: 'tags-file=FILE',
    about: 'File that persists tags set at runtime. Cannot be combined with tags or a role.',
    more: 'See [the tags file](#the-tags-file).',
  },
  cluster: {
    field: 'cluster',
    type: 'text',
    default: '',
    isOwn: true,
    isVerbatim: true,
    about: 'Name of the cluster. Members of other clusters are rejected.',
    more: "The name is sent as memberlist's label. Serf agents cannot set a label, so omit this setting if the cluster includes any Serf agents.",
  },
  protocol: {
    field: 'protocol',
    type: 'integer',
    flag: 'protocol=N',
    default: 5,
    ignoresNegative: true,
    about: 'Serf protocol version to use, from 2 to 5.',
  },
  profile: {
    field: 'profile',
    type: 'text',
    flag: 'profile=PROFILE',
    default: 'lan',
    choices: ['lan', 'wan', 'local'],
    about:
      'Timing profile: lan (local network), wan (wide-area network) or local (single machine).',
  },
} as const satisfies SettingTable;

export const addressSettings = {
  bind: {
    field: 'bind',
    type: 'address',
    flag: 'bind=ADDR',
    default: '0.0.0.0:7946',
    about: 'Address to bind for gossip (TCP and UDP): HOST, HOST:PORT or [IPV6]:PORT.',
    more: 'The port defaults to 7946. With port 0, the system picks a free port.',
  },
  advertise: {
    field: 'advertise',
    type: 'address',
    flag: 'advertise=ADDR',
    defaultText: 'the bound address',
    about: 'Address to advertise to other members, for example behind NAT.',
    more: 'The port defaults to 7946.',
  },
  interface: {
    type: 'text',
    flag: 'iface=NAME',
    about: 'Network interface to bind to.',
  },
} as const satisfies SettingTable;

export const snapshotSettings = {
  snapshot_path: {
    field: 'snapshotPath',
    type: 'file',
    flag: 'snapshot=FILE',
    about: 'File that persists the known members and Lamport clocks across restarts.',
    more: 'After a restart, the node rejoins these members and skips events that it has already seen.',
  },
  rejoin_after_leave: {
    field: 'rejoinAfterLeave',
    type: 'boolean',
    flag: 'rejoin',
    about: 'Rejoin the members in the snapshot even after a graceful leave.',
  },
} as const satisfies SettingTable;

export const sizeLimitSettings = {
  user_event_size_limit: {
    field: 'userEventSizeLimit',
    type: 'integer',
    default: 512,
    about: 'Maximum size of a user event in bytes (up to 9216).',
  },
  query_size_limit: {
    field: 'querySizeLimit',
    type: 'integer',
    default: 1_024,
    about: 'Maximum size of a query in bytes.',
  },
  query_response_size_limit: {
    field: 'queryResponseSizeLimit',
    type: 'integer',
    default: 1_024,
    about:
      'Maximum size in bytes of a query response that is sent as a packet or relayed. One whose packet would exceed 1232 bytes is sent over a stream in any case.',
  },
  query_response_stream_limit: {
    field: 'queryResponseStreamLimit',
    type: 'integer',
    default: 1_048_576,
    isOwn: true,
    about: 'Maximum size in bytes of a query response that is sent over a stream (up to 16777216).',
  },
} as const satisfies SettingTable;

export const encryptionSettings = {
  encrypt_key: {
    field: 'encryptionKey',
    type: 'text',
    flag: 'encrypt=KEY',
    isSecret: true,
    isVerbatim: true,
    about: 'Gossip encryption key: 16, 24 or 32 bytes in base64. Generate one with "tserf keygen".',
    more: 'Prefer a configuration file, because other users on the machine can see command-line flags.',
  },
  keyring_file: {
    field: 'keyringFile',
    type: 'file',
    flag: 'keyring-file=FILE',
    about:
      'File with the encryption keys as a JSON array, primary key first. Cannot be combined with encrypt_key.',
  },
  trusted_network: {
    field: 'isNetworkTrusted',
    type: 'boolean',
    flag: 'trusted-network',
    defaultText: '`false`, unless `$TSERF_TRUSTED_NETWORK` is `true`',
    isOwn: true,
    isReloadable: true,
    about: 'Run without a gossip key, although any machine that can reach this one may then join.',
    more: 'An agent with `handlers` or `operators` that listens on more than loopback needs [a key](../guides/encryption.md) or this setting.',
  },
} as const satisfies SettingTable;

export const gossipSettings = {
  broadcast_timeout: {
    field: 'broadcastTimeoutMs',
    type: 'duration',
    flag: 'broadcast-timeout=DURATION',
    default: '5s',
    about: 'Time limit for broadcasting a leave or a tag change (minimum 1s).',
  },
  reconnect_interval: {
    field: 'reconnectIntervalMs',
    type: 'duration',
    default: '30s',
    about: 'Interval between attempts to reconnect to a failed member.',
  },
  reconnect_timeout: {
    field: 'reconnectTimeoutMs',
    type: 'duration',
    default: '24h',
    about: 'How long a failed member stays in the member list before it is reaped.',
  },
  tombstone_timeout: {
    field: 'tombstoneTimeoutMs',
    type: 'duration',
    default: '24h',
    about: 'How long a member that left stays in the member list before it is reaped.',
  },
  disable_name_resolution: {
    field: 'disableNameResolution',
    type: 'boolean',
    about: 'Only log name conflicts, instead of voting on which node keeps the name.',
  },
  crash_watch: {
    field: 'crashWatch',
    type: 'boolean',
    flag: 'crash-watch',
    defaultText: '`false`, unless `$TSERF_CRASH_WATCH` is `true`',
    isOwn: true,
    about: 'Have other members report this node as failed within about a second if its agent dies.',
    more: 'The environment variable is set in the container image. Leave it off if the apps of this node keep serving while its agent restarts. With it, SIGTERM counts as a crash unless `leave_on_terminate` is set.',
  },
  disable_coordinates: {
    field: 'disableCoordinates',
    type: 'boolean',
    about: 'Do not compute or send network coordinates.',
  },
  enable_compression: {
    field: 'compression',
    type: 'boolean',
    flag: 'disable-compression',
    flagAbout: 'Do not compress outgoing messages.',
    default: true,
    isDeprecated: true,
    about: 'Has no effect in a file, as in Serf. Use the -disable-compression flag.',
  },
} as const satisfies SettingTable;

type Table = typeof identitySettings &
  typeof addressSettings &
  typeof snapshotSettings &
  typeof sizeLimitSettings &
  typeof encryptionSettings &
  typeof gossipSettings;

export type NodeSettings = SettingsOf<Table>;

export interface NodeConfig extends ConfigOf<Table> {
  readonly node: string;
}
