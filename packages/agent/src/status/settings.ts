import type { ConfigOf, SettingTable } from '../config/setting.js';

export const statusSettings = {
  ephemeral: {
    field: 'isEphemeral',
    type: 'boolean',
    flag: 'ephemeral',
    defaultText: '`false`, unless `$TSERF_EPHEMERAL` is `true`',
    isOwn: true,
    isReloadable: true,
    about:
      'Mark this node as not expected to return after a shutdown, so it is not reported as missing.',
    more: 'The environment variable is set in the container image and on instances launched by `tserf aws`.',
  },
  shutdown_grace: {
    field: 'shutdownGraceMs',
    type: 'duration',
    default: '5m',
    isOwn: true,
    isReloadable: true,
    about: 'How long another node may be absent after a shutdown before it is reported as overdue.',
    more: 'Use the same value on all nodes.',
  },
  startup_grace: {
    field: 'startupGraceMs',
    type: 'duration',
    default: '1m',
    isOwn: true,
    about:
      'How long a service may fail its checks after the agent starts before it is reported as down.',
    more: 'The service is drained until a check passes. With `0s`, the service is reported as down if its first check fails.',
  },
} as const satisfies SettingTable;

export type StatusConfig = ConfigOf<typeof statusSettings>;
