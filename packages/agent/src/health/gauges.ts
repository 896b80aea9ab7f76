/**
 * The gauges that health checks and warnings set. `/metrics` adds the prefix `tserf_` and the label
 * `handler`.
 */
export const healthGauges = {
  service_up: {
    labels: ['service'],
    help: 'Whether a service on this node is up (1) or down (0). Covers `uptime` checks and deployed apps.',
  },
  service_availability: {
    labels: ['service', 'period'],
    help: 'The fraction of the last `day`, `week` or `month` in which the service was up. Only for `uptime` checks.',
  },
  service_response_seconds: {
    labels: ['service'],
    help: 'Response time of the latest `http` or `tcp` check. Absent while the check fails.',
  },
  warning: {
    labels: ['name'],
    help: 'Set to 1 for each active warning on this node, such as `disk`. Absent when the warning is not active.',
  },
} as const;

export type HealthGauge = keyof typeof healthGauges;
