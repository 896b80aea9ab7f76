import type { ConfigOf, SettingsOf, SettingTable } from '../config/setting.js';

export const httpSettings = {
  http_addr: {
    field: 'httpAddr',
    type: 'text',
    default: '',
    about: 'Address of the dashboard, its API and the metrics: HOST:PORT, such as 127.0.0.1:7380.',
    more: 'Disabled by default. If other machines can reach this address, a token must be configured.',
  },
  health_addr: {
    field: 'healthAddr',
    type: 'text',
    flag: 'health-addr=ADDR',
    default: '',
    isOwn: true,
    about: 'Address that serves only /healthz and /readyz, without a token: HOST:PORT.',
    more: 'Disabled by default, unless `TSERF_HEALTH_ADDR` is set, as it is in the container image. See [health checks](../guides/orchestrators.md#health-checks).',
  },
} as const satisfies SettingTable;

export type HttpSettings = SettingsOf<typeof httpSettings>;
export type HttpConfig = ConfigOf<typeof httpSettings>;
