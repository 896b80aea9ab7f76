import { commandTable } from '@tserf/command';
import type { CommandEntry } from '@tserf/command/experimental';
import type { Catalog } from '../discovery/catalog.js';

/**
 * The commands that are part of this package. To add one, add a file in `commands/`, a row here,
 * and its name in `command-groups.ts`.
 */
export const ownCommands = (catalog: () => Catalog): readonly CommandEntry[] =>
  commandTable({
    agent: ['Runs an agent: one node of a cluster', () => import('../commands/agent.js')],
    completion: [
      'Prints a shell completion script',
      async () => (await import('../commands/completion.js')).completionCommand(catalog()),
    ],
    config: ['Checks and shows configuration files', () => import('../commands/config.js')],
    dashboard: [
      'Opens the cluster dashboard in a browser',
      () => import('../commands/dashboard.js'),
    ],
    dev: [
      'Runs a small test cluster in this terminal',
      async () => (await import('../commands/dev.js')).devCommand(),
    ],
    event: ['Sends an event to the cluster', () => import('../commands/event.js')],
    'force-leave': ['Marks a failed member as left', () => import('../commands/force-leave.js')],
    handlers: [
      'Shows the state and errors of the event handlers',
      () => import('../commands/handlers.js'),
    ],
    info: ["Shows the agent's counters, tags and runtime", () => import('../commands/info.js')],
    init: [
      'Sets up this machine for a new or an existing cluster',
      () => import('../commands/init.js'),
    ],
    join: ['Makes the agent join a cluster', () => import('../commands/join.js')],
    keygen: ['Generates an encryption key', () => import('../commands/keygen.js')],
    keys: ['Manages the encryption keys of the cluster', () => import('../commands/keys.js')],
    leave: ['Makes the agent leave the cluster and exit', () => import('../commands/leave.js')],
    maintenance: [
      'Temporarily drains a node and silences its alerts',
      () => import('../commands/maintenance.js'),
    ],
    members: ['Lists the members of the cluster', () => import('../commands/members.js')],
    monitor: ["Shows the agent's log and events live", () => import('../commands/monitor.js')],
    operators: [
      'Shows and changes who may sign commands',
      async () => (await import('../commands/operators.js')).operatorsCommand(catalog()),
    ],
    plugin: [
      'Creates a new plugin package',
      async () => (await import('../commands/plugin.js')).pluginCommand(catalog()),
    ],
    query: [
      'Sends a query to the cluster and shows the responses',
      () => import('../commands/query.js'),
    ],
    reachability: [
      'Tests whether all live members respond',
      () => import('../commands/reachability.js'),
    ],
    relay: [
      'Connects standard input and output to the agent, for ssh:// addresses',
      () => import('../commands/relay.js'),
    ],
    reload: ["Reloads the agent's configuration", () => import('../commands/reload.js')],
    retire: ['Removes a node permanently', () => import('../commands/retire.js')],
    rtt: ['Estimates the round-trip time between two nodes', () => import('../commands/rtt.js')],
    setup: ['Sets up or updates servers through SSH', () => import('../commands/setup.js')],
    simulate: [
      'Simulates a cluster of any size, for capacity planning',
      () => import('../commands/simulate.js'),
    ],
    status: ['Shows whether all services and nodes are OK', () => import('../commands/status.js')],
    tags: ["Changes the agent's tags", () => import('../commands/tags.js')],
    timeline: ['Shows what has happened in the cluster', () => import('../commands/timeline.js')],
    token: ['Creates tokens for RPC and HTTP clients', () => import('../commands/token.js')],
    unit: ['Reloads or restarts an allowed systemd service', () => import('../commands/unit.js')],
    version: [
      'Shows the version of tserf and of the agent protocol',
      () => import('../commands/version.js'),
    ],
  });
