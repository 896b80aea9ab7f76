import type { ConfigOf, SettingTable } from '../config/setting.js';

export const statusSettings = {
  ephemeral: {
    field: 'isEphemeral',
    type: 'boolean',
    flag: 'ephemeral',
    defaultText: '`false`, unless `$TSERF_EPHEMERAL` is `true`',
    isOwn: true,
    isReloadable: true,
    about: 'This node is not expected back after it shuts down, so it is not reported as missing.',
    more: 'The container image and the instances of `tserf aws` set the variable.',
  },
  shutdown_grace: {
    field: 'shutdownGraceMs',
    type: 'duration',
    default: '5m',
    isOwn: true,
    isReloadable: true,
    about: 'How long another node may stay away after a shutdown before it is overdue.',
    more: 'Use the same value on all nodes.',
  },
  startup_grace: {
    field: 'startupGraceMs',
    type: 'duration',
    default: '1m',
    isOwn: true,
    about: 'How long a service may fail its checks after the agent starts before it is down.',
    more: 'It is drained until a check passes. With `0s`, the first check decides.',
  },
} as const satisfies SettingTable;

export type StatusConfig = ConfigOf<typeof statusSettings>;
