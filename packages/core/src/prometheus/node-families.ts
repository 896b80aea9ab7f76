import type { Families } from './page.js';

/** The metric families of every node. docs/reference/metrics.md is generated from this table. */
export const nodeFamilies = {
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
  events_total: { labels: ['event'], help: 'User events received.' },
  queries_total: { labels: ['query'], help: 'Queries received.' },
  sent_request_seconds: {
    labels: ['request'],
    help: 'Histogram of the durations of requests that this node has sent, including failed ones. A stream lasts until its loop ends.',
  },
  sent_request_errors_total: {
    labels: ['request', 'code'],
    help: "Requests of this node that failed, by the error's `code`, or `ABORTED`.",
  },
  received_request_seconds: {
    labels: ['request'],
    help: 'Histogram of the durations of requests that this node has received, from their arrival to their response.',
  },
  received_request_errors_total: {
    labels: ['request', 'code'],
    help: 'Requests to this node that failed, by the code that their caller gets, or `ABORTED`.',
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
} as const satisfies Families;

export type NodeFamily = keyof typeof nodeFamilies;
