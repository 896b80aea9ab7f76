import { commandTable } from '@tserf/command';

/** The commands of `tserf`. To add one, add a file in `commands/` and a row here. */
export const commands = commandTable({
  agent: ['Runs an agent: one node of a cluster', () => import('../commands/agent.js')],
  aws: ['Runs clusters on Amazon EC2', () => import('@tserf/aws-tools/commands')],
  completion: [
    'Prints a script that completes command lines in a shell',
    () => import('../commands/completion.js'),
  ],
  config: ['Checks and shows configuration files', () => import('../commands/config.js')],
  dashboard: [
    'Opens the web page that shows the cluster',
    () => import('../commands/dashboard.js'),
  ],
  deploy: [
    'Installs a release of an app on many nodes',
    () => import('@tserf/handlers/deploy/commands'),
  ],
  dev: [
    'Runs a small cluster in this terminal, to try things on',
    () => import('../commands/dev.js'),
  ],
  docker: ['Runs clusters in Docker containers', () => import('@tserf/docker-tools/commands')],
  event: ['Sends an event to the cluster', () => import('../commands/event.js')],
  exec: ['Runs a command on many nodes', () => import('@tserf/handlers/exec/commands')],
  'force-leave': ['Marks a failed member as left', () => import('../commands/force-leave.js')],
  handlers: [
    'Shows what the event handlers do, and their errors',
    () => import('../commands/handlers.js'),
  ],
  info: ["Shows the agent's counters, tags and runtime", () => import('../commands/info.js')],
  init: [
    'Sets up this machine for a new or an existing cluster',
    () => import('../commands/init.js'),
  ],
  join: ['Makes the agent join a cluster', () => import('../commands/join.js')],
  history: ['Shows the deploys and pushes of the cluster', () => import('@tserf/rollout/history')],
  keygen: ['Generates an encryption key', () => import('../commands/keygen.js')],
  keys: ['Manages the encryption keys of the cluster', () => import('../commands/keys.js')],
  leave: ['Makes the agent leave the cluster and exit', () => import('../commands/leave.js')],
  members: ['Lists the members of the cluster', () => import('../commands/members.js')],
  monitor: ["Shows the agent's log and events live", () => import('../commands/monitor.js')],
  notify: ['Tests the messages to people', () => import('@tserf/handlers/notify/commands')],
  operators: [
    'Shows who may sign commands for which nodes',
    () => import('../commands/operators.js'),
  ],
  plugin: ['Writes a new plugin, which handles events', () => import('../commands/plugin.js')],
  push: [
    'Writes a file to many nodes, and reloads its service',
    () => import('@tserf/handlers/config-push/commands'),
  ],
  query: [
    'Sends a query to the cluster and shows the responses',
    () => import('../commands/query.js'),
  ],
  reachability: [
    'Tests whether all live members respond',
    () => import('../commands/reachability.js'),
  ],
  rtt: ['Estimates the round trip time between two nodes', () => import('../commands/rtt.js')],
  simulate: [
    'Simulates a cluster of any size, to plan it',
    () => import('../commands/simulate.js'),
  ],
  tags: ["Changes the agent's tags", () => import('../commands/tags.js')],
  token: ['Makes tokens for the clients of an agent', () => import('../commands/token.js')],
  top: [
    'Shows load, memory and disks of all members live',
    () => import('@tserf/handlers/uptime/top'),
  ],
  uptime: [
    'Shows which services are up on each node',
    () => import('@tserf/handlers/uptime/commands'),
  ],
  version: [
    'Shows the version of tserf and of the agent protocol',
    () => import('../commands/version.js'),
  ],
});
