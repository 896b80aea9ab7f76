import type { ConfigOf, SettingsOf, SettingTable } from '../config/setting.js';

export const identitySettings = {
  node_name: {
    field: 'node',
    type: 'text',
    flag: 'node=NAME',
    defaultText: 'the host name',
    isVerbatim: true,
    about: 'Name of this node, unique in the cluster.',
  },
  tags: {
    field: 'tags',
    type: 'tags',
    flag: 'tag=KEY=VALUE',
    isReloadable: true,
    isVerbatim: true,
    about: 'Tags of this node, which every member sees: at most 512 bytes in all, encoded.',
    more: 'The flag is split at the first `=`.',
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
    about: 'File that keeps the tags set at run time. Not allowed together with tags or a role.',
    more: 'See [the tags file](#the-tags-file).',
  },
  cluster: {
    field: 'cluster',
    type: 'text',
    default: '',
    isOwn: true,
    isVerbatim: true,
    about: 'Name of the cluster: members of another cluster are refused.',
    more: "It is memberlist's label, which Serf's agents cannot set: leave it out in a cluster with Serf.",
  },
  protocol: {
    field: 'protocol',
    type: 'integer',
    flag: 'protocol=N',
    default: 5,
    ignoresNegative: true,
    about: 'Serf protocol version to speak, 2 to 5.',
  },
  profile: {
    field: 'profile',
    type: 'text',
    flag: 'profile=PROFILE',
    default: 'lan',
    choices: ['lan', 'wan', 'local'],
    about: 'Timing for a local network (lan), for a wide one (wan), or for one machine (local).',
  },
} as const satisfies SettingTable;

export const addressSettings = {
  bind: {
    field: 'bind',
    type: 'address',
    flag: 'bind=ADDR',
    default: '0.0.0.0:7946',
    about: 'Address for gossip, TCP and UDP: HOST, HOST:PORT or [IPV6]:PORT.',
    more: 'The port is 7946 unless given; with port 0 the system chooses one.',
  },
  advertise: {
    field: 'advertise',
    type: 'address',
    flag: 'advertise=ADDR',
    defaultText: 'the bound address',
    about: 'Address that the other members use, for example behind NAT.',
    more: 'The port is 7946 unless given.',
  },
  interface: {
    type: 'text',
    flag: 'iface=NAME',
    about: 'Network interface whose address is bound.',
  },
} as const satisfies SettingTable;

export const snapshotSettings = {
  snapshot_path: {
    field: 'snapshotPath',
    type: 'file',
    flag: 'snapshot=FILE',
    about: 'File that keeps members and clocks over a restart.',
    more: 'The node joins these members again, and sees no event twice.',
  },
  rejoin_after_leave: {
    field: 'rejoinAfterLeave',
    type: 'boolean',
    flag: 'rejoin',
    about: 'Join the members of the snapshot after a graceful leave, too.',
  },
} as const satisfies SettingTable;

export const sizeLimitSettings = {
  user_event_size_limit: {
    field: 'userEventSizeLimit',
    type: 'integer',
    default: 512,
    about: 'Largest user event in bytes, at most 9216.',
  },
  query_size_limit: {
    field: 'querySizeLimit',
    type: 'integer',
    default: 1_024,
    about: 'Largest query in bytes.',
  },
  query_response_size_limit: {
    field: 'queryResponseSizeLimit',
    type: 'integer',
    default: 1_024,
    about: 'Largest response to a query in bytes, sent as a packet.',
  },
  query_response_stream_limit: {
    field: 'queryResponseStreamLimit',
    type: 'integer',
    default: 1_048_576,
    isOwn: true,
    about: 'Largest response in bytes that is sent by stream, at most 16777216.',
  },
} as const satisfies SettingTable;

export const encryptionSettings = {
  encrypt_key: {
    field: 'encryptionKey',
    type: 'text',
    flag: 'encrypt=KEY',
    isSecret: true,
    isVerbatim: true,
    about: 'Key for the encryption of gossip: base64 of 16, 24 or 32 bytes, see "tserf keygen".',
    more: 'Prefer a file: other users of the machine can read flags.',
  },
  keyring_file: {
    field: 'keyringFile',
    type: 'file',
    flag: 'keyring-file=FILE',
    about:
      'File with the keys, a JSON list, the primary key first. Not allowed together with a key.',
  },
} as const satisfies SettingTable;

export const gossipSettings = {
  broadcast_timeout: {
    field: 'broadcastTimeoutMs',
    type: 'duration',
    flag: 'broadcast-timeout=DURATION',
    default: '5s',
    about: 'How long a leave or a change of tags may take to be sent, at least 1s.',
  },
  reconnect_interval: {
    field: 'reconnectIntervalMs',
    type: 'duration',
    default: '30s',
    about: 'Time between two attempts to reach a failed member.',
  },
  reconnect_timeout: {
    field: 'reconnectTimeoutMs',
    type: 'duration',
    default: '24h',
    about: 'A failed member is forgotten after this time.',
  },
  tombstone_timeout: {
    field: 'tombstoneTimeoutMs',
    type: 'duration',
    default: '24h',
    about: 'A member that left is forgotten after this time.',
  },
  disable_name_resolution: {
    field: 'disableNameResolution',
    type: 'boolean',
    about: 'Log a name conflict, without a vote on which node keeps the name.',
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
    flagAbout: 'Do not compress what is sent.',
    default: true,
    isDeprecated: true,
    about: 'Has no effect in a file, as in Serf: use the flag -disable-compression.',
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
