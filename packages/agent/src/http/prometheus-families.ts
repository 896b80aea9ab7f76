/**
 * The metric families that an agent has besides those of every node. docs/reference/metrics.md is
 * generated from this table, and from `healthGauges`.
 */
export const agentFamilies = {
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
} as const;
