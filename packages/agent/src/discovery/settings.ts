import type { ConfigOf, SettingsOf, SettingTable } from '../config/setting.js';

export const discoverySettings = {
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
} as const satisfies SettingTable;

export type DiscoverySettings = SettingsOf<typeof discoverySettings>;
export type DiscoveryConfig = ConfigOf<typeof discoverySettings>;
