import type { ConfigOf, SettingTable } from '../config/setting.js';

export const telemetrySettings = {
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
} as const satisfies SettingTable;

export type TelemetryConfig = ConfigOf<typeof telemetrySettings>;
