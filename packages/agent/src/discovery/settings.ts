import type { ConfigOf, SettingsOf, SettingTable } from '../config/setting.js';

export const discoverySettings = {
  start_join: {
    field: 'startJoin',
    type: 'texts',
    flag: 'join=ADDR',
    about: 'Members to join at startup. The agent exits with status 1 if none responds.',
    more: 'If no known member is at one of these addresses later on, the agent resolves that address again and tries to rejoin.',
  },
  retry_join: {
    field: 'retryJoin',
    type: 'texts',
    flag: 'retry-join=ADDR',
    about: 'Members to join in the background, retrying until one responds.',
    more: 'The agent later rejoins these addresses in the same way as those in `start_join`.',
  },
  retry_interval: {
    field: 'retryIntervalMs',
    type: 'duration',
    flag: 'retry-interval=DURATION',
    default: '30s',
    about: 'Maximum delay between retry_join attempts (minimum 1s).',
    more: 'Retries back off exponentially: 1, 2, 4, 8 and 16 seconds.',
  },
  retry_max_attempts: {
    field: 'retryMaxAttempts',
    type: 'integer',
    flag: 'retry-max=N',
    default: 0,
    about: 'Exit with status 1 after N failed retries (0: no limit).',
    more: 'Only retries that waited the full `retry_interval` are counted.',
  },
  replay_on_join: {
    field: 'replayOnJoin',
    type: 'boolean',
    flag: 'replay',
    about: 'Also deliver user events that were sent before this node joined.',
  },
  discover: {
    field: 'discover',
    type: 'text',
    flag: 'discover=CLUSTER',
    default: '',
    isVerbatim: true,
    about: 'Discover the other members of the named cluster with mDNS.',
  },
  'mdns.interface': {
    field: 'mdnsInterface',
    type: 'text',
    flag: 'mdns-iface=NAME',
    defaultText: 'the value of -iface',
    about: 'Network interface for mDNS.',
  },
  'mdns.disable_ipv4': {
    field: 'mdnsDisableIPv4',
    type: 'boolean',
    flag: 'mdns-disable-ipv4',
    about: 'Disable mDNS discovery over IPv4.',
  },
  'mdns.disable_ipv6': {
    field: 'mdnsDisableIPv6',
    type: 'boolean',
    flag: 'mdns-disable-ipv6',
    about: 'Disable mDNS discovery over IPv6.',
  },
} as const satisfies SettingTable;

export type DiscoverySettings = SettingsOf<typeof discoverySettings>;
export type DiscoveryConfig = ConfigOf<typeof discoverySettings>;
