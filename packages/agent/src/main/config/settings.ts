import type { SettingTable } from '../../config/setting.js';

export { flagOf, type Setting } from '../../config/setting.js';

/*
 * Every setting of the agent, one row each. The type `AgentConfig`, the check of configuration files, the published JSON
 * Schema, the flag of `tserf agent` with its help, `tserf config show`, the reload at SIGHUP and the tables of
 * docs/agent-options.md follow from the row (`setting.ts` says what its fields mean). To add a setting, add a row, use the new
 * field of `AgentConfig`, and run `npx vitest run packages/agent/test/main/config/published.test.ts -u`. What a value must be, beyond its
 * type, belongs into the `check-settings.ts` of the feature.
 */

const node = {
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
  pid_file: {
    field: 'pidFile',
    type: 'file',
    flag: 'pidfile=FILE',
    isOwn: true,
    about: 'File for the process id, written when the agent runs and removed when it exits.',
  },
} as const satisfies SettingTable;

const addresses = {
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
  rpc_addr: {
    field: 'rpcAddr',
    type: 'text',
    flag: 'rpc-addr=ADDR',
    default: '127.0.0.1:7373',
    about: 'Address for RPC, by which the other commands talk to the agent: HOST:PORT.',
  },
  rpc_socket: {
    field: 'rpcSocket',
    type: 'file',
    flag: 'rpc-socket=FILE',
    isOwn: true,
    about: "Unix socket for RPC, by which the agent's user and group may do everything.",
    more: 'See [access](access.md#the-socket).',
  },
  rpc_auth: {
    field: 'rpcAuth',
    type: 'text',
    flag: 'rpc-auth=TOKEN',
    default: '',
    isSecret: true,
    isVerbatim: true,
    about: 'Token that RPC clients must show.',
    more: 'Prefer a file: other users of the machine can read flags. (Serf has no such flag.)',
  },
  rpc_anonymous: {
    field: 'rpcAnonymous',
    type: 'text',
    flag: 'rpc-anonymous=RIGHTS',
    default: 'auto',
    choices: ['auto', 'all', 'read', 'none'],
    isReloadable: true,
    isOwn: true,
    about: 'What clients may do over TCP without a token: all, read, none or auto.',
    more: '`auto` is `read` with `tokens` or a plugin such as `deploy`, and otherwise `all`. With `rpc_auth` it is always `none`.',
  },
  tokens: {
    field: 'tokens',
    type: 'tokens',
    isReloadable: true,
    isOwn: true,
    about: 'Tokens of clients, each with a name, its SHA-256, and the permissions it grants.',
    more: 'See [access](access.md#tokens).',
  },
} as const satisfies SettingTable;

const joining = {
  start_join: {
    field: 'startJoin',
    type: 'texts',
    flag: 'join=ADDR',
    about: 'Members to join at start. The agent exits with 1 if none answers.',
    more: 'Whenever no member is at such an address later, the agent looks the name up again and tries to join.',
  },
  retry_join: {
    field: 'retryJoin',
    type: 'texts',
    flag: 'retry-join=ADDR',
    about: 'Members to join in the background, tried again until one answers.',
    more: 'Later the agent comes back to these addresses as to those of `start_join`.',
  },
  retry_interval: {
    field: 'retryIntervalMs',
    type: 'duration',
    flag: 'retry-interval=DURATION',
    default: '30s',
    about: 'Longest time between two attempts of retry_join, at least 1s.',
    more: 'The first retries come after 1, 2, 4, 8 and 16 seconds.',
  },
  retry_max_attempts: {
    field: 'retryMaxAttempts',
    type: 'integer',
    flag: 'retry-max=N',
    default: 0,
    about: 'Exit with status 1 after N failed retries (0: no limit).',
    more: 'Only retries after the whole `retry_interval` count.',
  },
  replay_on_join: {
    field: 'replayOnJoin',
    type: 'boolean',
    flag: 'replay',
    about: 'Deliver user events from before a join as well.',
  },
  discover: {
    field: 'discover',
    type: 'text',
    flag: 'discover=CLUSTER',
    default: '',
    isVerbatim: true,
    about: 'Find the other members of this cluster by mDNS.',
  },
  'mdns.interface': {
    field: 'mdnsInterface',
    type: 'text',
    flag: 'mdns-iface=NAME',
    defaultText: 'the one of -iface',
    about: 'Network interface for mDNS.',
  },
  'mdns.disable_ipv4': {
    field: 'mdnsDisableIPv4',
    type: 'boolean',
    flag: 'mdns-disable-ipv4',
    about: 'Do not look for members by mDNS over IPv4.',
  },
  'mdns.disable_ipv6': {
    field: 'mdnsDisableIPv6',
    type: 'boolean',
    flag: 'mdns-disable-ipv6',
    about: 'Do not look for members by mDNS over IPv6.',
  },
  snapshot_path: {
    field: 'snapshotPath',
    type: 'file',
    flag: 'snapshot=FILE',
    about: 'File that keeps members and clocks over a restart.',
    more: 'The node joins these members again, and sees no event twice.',
  },
  data_dir: {
    field: 'dataDir',
    type: 'file',
    flag: 'data-dir=DIR',
    isOwn: true,
    defaultText: '$STATE_DIRECTORY, or ~/.local/state/tserf',
    about: 'Directory for handler state that must survive a restart.',
    more: 'Each node and each handler gets its own subdirectory.',
  },
  rejoin_after_leave: {
    field: 'rejoinAfterLeave',
    type: 'boolean',
    flag: 'rejoin',
    about: 'Join the members of the snapshot after a graceful leave, too.',
  },
  leave_on_terminate: {
    field: 'leaveOnTerminate',
    type: 'boolean',
    isReloadable: true,
    about: 'SIGTERM leaves the cluster gracefully, instead of exiting immediately with 1.',
  },
  skip_leave_on_interrupt: {
    field: 'skipLeaveOnInterrupt',
    type: 'boolean',
    isReloadable: true,
    about: 'SIGINT exits immediately with 1, instead of leaving the cluster gracefully.',
  },
} as const satisfies SettingTable;

const events = {
  event_handlers: {
    field: 'eventHandlers',
    type: 'texts',
    flag: 'event-handler=FILTER=SCRIPT',
    isReloadable: true,
    about:
      'Scripts to run at events, such as member-join,user:deploy=./deploy.sh. Without a filter, a script runs at every event.',
  },
  event_handler_timeout: {
    field: 'eventHandlerTimeoutMs',
    type: 'duration',
    isReloadable: true,
    isOwn: true,
    about: 'Kills the process group of an event_handlers script that runs longer than this.',
  },
  handlers: {
    field: 'handlers',
    type: 'handlers',
    isReloadable: true,
    isOwn: true,
    about: 'Scripts to run at events, each with its own queue, conditions and timeout.',
  },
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

const encryption = {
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

const orders = {
  operators: {
    field: 'operators',
    type: 'text',
    isOwn: true,
    isReloadable: true,
    about: 'File with the SSH keys and roles of the people who may sign commands.',
    more: 'A change of the file needs no reload. See [signed commands](signed-commands.md).',
  },
  trust_domain: {
    field: 'trustDomain',
    type: 'text',
    defaultText: 'the value of `cluster`',
    isOwn: true,
    isReloadable: true,
    isVerbatim: true,
    about:
      'Name of this cluster in signed commands. Commands signed for another trust domain are refused.',
  },
  signatures: {
    field: 'signatures',
    type: 'text',
    default: 'require',
    choices: ['require', 'log'],
    isOwn: true,
    isReloadable: true,
    about: 'With "log", commands without a valid signature are logged, but still executed.',
  },
  revoked_keys: {
    field: 'revokedKeys',
    type: 'text',
    isOwn: true,
    isReloadable: true,
    about: 'File with revoked public SSH keys, one per line.',
  },
  audit_log: {
    field: 'auditLog',
    type: 'file',
    defaultText: '`NODE/audit.jsonl` in `data_dir`',
    isOwn: true,
    about: 'File that records each signed command and its result as a line of JSON.',
  },
  disable_log_sharing: {
    field: 'disableLogSharing',
    type: 'boolean',
    isOwn: true,
    isReloadable: true,
    about: 'Do not send the end of the log to the dashboards of other members.',
    more: 'Any member can ask for it, and it contains the output of scripts that have failed.',
  },
} as const satisfies SettingTable;

const ec2 = {
  'ec2.node_name': {
    type: 'text',
    isOwn: true,
    about: 'Path of the metadata that becomes the name of this node, such as instance-id.',
  },
  'ec2.advertise': {
    type: 'text',
    isOwn: true,
    about: 'Path of the metadata with the address to advertise, such as public-ipv4.',
    more: 'The port is that of `bind`.',
  },
  'ec2.tags': {
    type: 'tags',
    isOwn: true,
    isReloadable: true,
    about:
      'Tags of this node with paths of the metadata, such as zone: placement/availability-zone.',
  },
} as const satisfies SettingTable;

const behaviour = {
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

const logging = {
  log_level: {
    field: 'logLevel',
    type: 'text',
    flag: 'log-level=LEVEL',
    default: 'INFO',
    choices: ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERR'],
    isAnyCase: true,
    isReloadable: true,
    about: 'Lowest level to log: TRACE, DEBUG, INFO, WARN or ERR, in any case.',
    more: '`tserf monitor` has a level of its own.',
  },
  enable_syslog: {
    field: 'enableSyslog',
    type: 'boolean',
    flag: 'syslog',
    about: 'Write the log to syslog as well.',
  },
  syslog_facility: {
    field: 'syslogFacility',
    type: 'text',
    default: 'LOCAL0',
    isAnyCase: true,
    about: 'Facility for syslog, in any case.',
  },
  statsd_addr: {
    field: 'statsdAddr',
    type: 'text',
    about: 'Address of a statsd server for metrics: HOST:PORT, UDP.',
  },
  statsite_addr: {
    field: 'statsiteAddr',
    type: 'text',
    about: 'Address of a statsite server for metrics: HOST:PORT, TCP.',
  },
  http_addr: {
    field: 'httpAddr',
    type: 'text',
    default: '',
    about: 'Address of the dashboard, its API and the metrics: HOST:PORT, such as 127.0.0.1:7380.',
    more: 'Off by default. Addresses that other machines reach need tokens.',
  },
} as const satisfies SettingTable;

/** Accepted, and without effect: the first one is for editors, the others are in files of Serf. */
const ignored = {
  $schema: { type: 'text', about: 'Address of the JSON Schema, for editors.' },
  validate_node_names: { type: 'boolean', about: 'Accepted as in Serf, without effect.' },
  MsgpackUseNewTimeFormat: { type: 'boolean', about: 'Accepted as in Serf, without effect.' },
} as const satisfies SettingTable;

/** The settings by the headings of their tables in docs/agent-options.md. */
export const settingGroups = {
  'The node': node,
  Addresses: addresses,
  'Joining and leaving': joining,
  'Events and queries': events,
  Encryption: encryption,
  'Signed commands': orders,
  'Amazon EC2': ec2,
  'Timing and behavior': behaviour,
  'Logs and metrics': logging,
};

/** All settings, by their keys in a configuration file. A dot stands for an object: `mdns: { interface: eth0 }`. */
export const settings = {
  ...node,
  ...addresses,
  ...joining,
  ...events,
  ...encryption,
  ...orders,
  ...ec2,
  ...behaviour,
  ...logging,
  ...ignored,
};
