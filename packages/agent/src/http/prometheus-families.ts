/**
 * The metric families of `/metrics`, without the prefix `tserf_`. A name that ends in `_total` is a
 * counter; the others are gauges. docs/reference/metrics.md is generated from this table, and from
 * `healthGauges`.
 */
export const families = {
  members: {
    labels: ['state'],
    help: 'Members by state: `alive`, `leaving`, `left` or `failed`, as in `tserf members`.',
  },
  member_changes_total: {
    labels: ['change'],
    help: 'Membership changes: `join`, `leave`, `fail`, `update`, or `flap` for a member that failed and came back within a minute.',
  },
  health_score: {
    labels: [],
    help: 'Local health score. 0 is healthy; higher values mean that this node is slow or its network is losing packets.',
  },
  cluster_service_state: {
    labels: ['service', 'state'],
    help: 'Cluster-wide state of a service: 1 for the current state, such as `outage`, and 0 for all other states.',
  },
  cluster_service_serving: {
    labels: ['service'],
    help: 'Number of nodes that currently provide the service.',
  },
  cluster_service_nodes: {
    labels: ['service'],
    help: 'Number of nodes that are expected to provide the service.',
  },
  cluster_service_warning: {
    labels: ['service', 'name'],
    help: 'Set to 1 for each warning about a service in `tserf status`. Absent otherwise.',
  },
  cluster_node_warning: {
    labels: ['node', 'name'],
    help: 'Set to 1 for each warning about a node in `tserf status`. Absent otherwise.',
  },
  cluster_nodes: {
    labels: ['state'],
    help: 'Nodes by state, as in `tserf status`: `alive`, `failed`, `stopped` or `maintenance`.',
  },
  cluster_nodes_overdue: {
    labels: [],
    help: 'Nodes that shut down and did not return within `shutdown_grace`.',
  },
  events_total: { labels: ['event'], help: 'User events received.' },
  queries_total: { labels: ['query'], help: 'Queries received.' },
  handler_runs_total: { labels: ['handler'], help: 'Handler runs.' },
  handler_run_seconds_total: { labels: ['handler'], help: 'Total duration of handler runs.' },
  handler_results_total: {
    labels: ['handler', 'result'],
    help: 'Handler runs by result: `succeeded`, `failed` or `timed_out`.',
  },
  handler_retries_total: { labels: ['handler'], help: 'Retries of failed handler runs.' },
  handler_dropped_total: {
    labels: ['handler'],
    help: "Events dropped because the handler's queue was full.",
  },
  handler_waiting: { labels: ['handler'], help: "Events waiting in the handler's queue." },
  handler_problem: {
    labels: ['handler'],
    help: 'Whether the handler is reporting a problem (1) or not (0).',
  },
  handler_counts_total: {
    labels: ['handler', 'what'],
    help: 'Counters defined by plugins. Rollout plugins count the rollouts coordinated by this node as `succeeded` or `failed`.',
  },
  queue: {
    labels: ['queue'],
    help: 'Messages waiting to be gossiped: `membership`, `intent`, `event` or `query`.',
  },
  dropped_total: {
    labels: ['what'],
    help: 'Work dropped because a queue was full or a limit was reached. Should stay constant in a healthy cluster.',
  },
  failed_total: {
    labels: ['what'],
    help: 'Operations that failed. Should stay constant in a healthy cluster.',
  },
  refused_total: {
    labels: ['what', 'reason'],
    help: 'Invalid or forbidden input from other members. Should stay constant in a healthy cluster.',
  },
  probes_total: {
    labels: [],
    help: 'Probes of other members, including those without a response.',
  },
  probe_seconds_total: { labels: [], help: 'Total duration of probes.' },
  round_trips_total: { labels: [], help: 'Probes that were answered directly and in time.' },
  round_trip_seconds_total: {
    labels: [],
    help: 'Total duration of probes that were answered directly and in time. Divide by the number of such probes to get the mean response time of other members.',
  },
  state_exchanges_total: { labels: [], help: 'Push/pull exchanges started by this node.' },
  state_exchange_seconds_total: {
    labels: [],
    help: 'Total duration of push/pull exchanges started by this node.',
  },
  sent_bytes_total: { labels: ['protocol'], help: 'Gossip bytes sent, over `udp` or `tcp`.' },
  received_bytes_total: { labels: [], help: 'Gossip bytes received over UDP.' },
} as const;

export type FamilyName = keyof typeof families;
