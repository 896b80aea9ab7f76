// Sequences in which it is easy to report something untrue, or to do harm.
import type { Episode } from './episode.ts';
import { provingOutageMs, untilExit, withinLeaseMs } from './timing.ts';

export type Scripts = Readonly<Record<string, readonly ScriptedEpisode[]>>;

export interface ScriptedEpisode extends Episode {
  /** How the command must end. Default: with success. After a refusal, it may have no result. */
  readonly outcome?: 'failure' | 'refusal' | 'either';
}

/** Each starts with `v0` on three servers. */
export const haproxyScripts: Scripts = {
  'nothing goes wrong': [
    { command: { type: 'deploy', version: 'v1' } },
    { command: { type: 'deploy', version: 'v2', to: ['web-3'] } },
    { command: { type: 'rollback', version: 'v1', to: ['web-3'] } },
    { command: { type: 'maintenance', node: 'web-1' } },
    { command: { type: 'deploy', version: 'v5' } },
    { command: { type: 'end-maintenance', node: 'web-1' } },
    { command: { type: 'rollback', version: 'v1' } },
    { command: { type: 'restart' } },
  ],
  'a release fails after the canary has passed': [
    {
      command: {
        type: 'deploy',
        version: 'v1',
        flaw: 'fails-late',
        worksForMs: 8_000,
        hookMs: 4_000,
      },
      outcome: 'failure',
    },
  ],
  'a release listens only on 127.0.0.1': [
    { command: { type: 'deploy', version: 'v1', flaw: 'loopback-only' }, outcome: 'failure' },
  ],
  'the balancer dies': [
    { disturbance: { type: 'kill-balancer', nodes: ['balancer'], forMs: provingOutageMs } },
  ],
  "a release listens only on 127.0.0.1, and the balancer's agent is dead": [
    {
      disturbance: { type: 'kill-agent', nodes: ['balancer'], ...untilExit },
      command: { type: 'deploy', version: 'v1', flaw: 'loopback-only', to: ['web-1'] },
      via: 'web-2',
      outcome: 'failure',
    },
  ],
  'the agents of all servers are dead': [
    {
      disturbance: {
        type: 'kill-agent',
        nodes: ['web-1', 'web-2', 'web-3'],
        forMs: provingOutageMs,
      },
    },
  ],
  'an agent stops during its hook': [
    {
      command: { type: 'deploy', version: 'v1', hookMs: 5_000 },
      disturbance: { type: 'stop-agent', nodes: ['web-2'], forMs: 0 },
      when: { inHookOf: 'web-2' },
      outcome: 'either',
    },
  ],
  'a rollback names a version that only one node had': [
    { command: { type: 'deploy', version: 'v1', to: ['web-3'] } },
    { command: { type: 'deploy', version: 'v2' } },
    { command: { type: 'rollback', version: 'v1' }, outcome: 'failure' },
  ],
  'a rollback follows a deploy that was repeated on one node': [
    { command: { type: 'deploy', version: 'v1' } },
    { command: { type: 'deploy', version: 'v1', to: ['web-2'] } },
    { command: { type: 'rollback', version: 'v0' } },
  ],
};

/**
 * For three servers with Caddy on `web-3`. They change in the order of their names. Each script
 * starts and ends with a good release on all of them, and has versions of its own.
 */
export const caddyScripts: Scripts = {
  'nothing goes wrong': [
    { command: { type: 'deploy', version: 'v1' } },
    { command: { type: 'maintenance', node: 'web-1' } },
    { command: { type: 'deploy', version: 'v2' } },
    { command: { type: 'end-maintenance', node: 'web-1' } },
    { command: { type: 'set-secret', value: 'secret-v2' } },
    { command: { type: 'rollback', version: 'v1' } },
  ],
  'a release fails after the canary has passed': [
    {
      command: {
        type: 'deploy',
        version: 'v3',
        flaw: 'fails-late',
        worksForMs: 20_000,
        hookMs: 4_000,
      },
      outcome: 'failure',
    },
  ],
  'a release listens only on 127.0.0.1': [
    { command: { type: 'deploy', version: 'v4', flaw: 'loopback-only' }, outcome: 'failure' },
  ],
  'the balancer dies': [
    { disturbance: { type: 'kill-balancer', nodes: ['web-3'], forMs: provingOutageMs } },
  ],
  "the balancer's agent is stopped": [
    { disturbance: { type: 'stop-agent', nodes: ['web-3'], forMs: 5_000 } },
  ],
  "the balancer's agent is stopped during its maintenance": [
    { command: { type: 'maintenance', node: 'web-3' } },
    { disturbance: { type: 'stop-agent', nodes: ['web-3'], forMs: 10_000 } },
    { command: { type: 'end-maintenance', node: 'web-3' } },
  ],
  'the balancer dies during its maintenance': [
    { command: { type: 'maintenance', node: 'web-3' } },
    { disturbance: { type: 'kill-balancer', nodes: ['web-3'], forMs: provingOutageMs } },
    { command: { type: 'end-maintenance', node: 'web-3' } },
  ],
  'an agent stops while a release boots': [
    {
      command: { type: 'deploy', version: 'v5', hookMs: 3_000 },
      disturbance: { type: 'stop-agent', nodes: ['web-2'], forMs: 0 },
      when: { inHookOf: 'web-2' },
      outcome: 'either',
    },
  ],
  'the canary is cut off until just before its lease ends': [
    {
      command: { type: 'deploy', version: 'v6', hookMs: 3_000 },
      disturbance: { type: 'cut-off', nodes: ['web-1'], forMs: withinLeaseMs },
      when: { inHookOf: 'web-1' },
    },
  ],
  'the canary of a restart with new settings breaks after it has passed': [
    {
      command: { type: 'restart', setting: 'second' },
      disturbance: { type: 'break-app', nodes: ['web-1'], ...untilExit },
      when: { inHookOf: 'web-2' },
      outcome: 'failure',
    },
  ],
  'a server misses a stop': [
    {
      disturbance: { type: 'kill-agent', nodes: ['web-1'], ...untilExit },
      command: { type: 'stop' },
      outcome: 'failure',
    },
    { command: { type: 'deploy', version: 'v8' }, via: 'web-1', outcome: 'refusal' },
    { command: { type: 'start' } },
  ],
  // This comes last, because web-1 then waits for its coordinator, and would not be the next canary.
  'the canary is cut off until just after its lease has ended': [
    {
      command: { type: 'deploy', version: 'v7', hookMs: 3_000 },
      hasBusyWorkers: true,
      disturbance: { type: 'cut-off', nodes: ['web-1'], ...untilExit },
      when: { inHookOf: 'web-1' },
      outcome: 'failure',
    },
  ],
};

/** The same for a single server. */
export const oneServerScripts: Scripts = {
  'the only agent is killed while a release boots': [
    { command: { type: 'deploy', version: 'v1' } },
    { command: { type: 'deploy', version: 'v2' } },
    { command: { type: 'set-secret', value: 'secret-v2' } },
    { command: { type: 'rollback', version: 'v1' } },
    { command: { type: 'restart', setting: 'second' } },
    {
      command: { type: 'deploy', version: 'v3', hookMs: 5_000 },
      disturbance: { type: 'kill-agent', nodes: ['web-1'], forMs: 0 },
      when: { inHookOf: 'web-1' },
      outcome: 'either',
    },
  ],
  'the only server is in maintenance': [
    { command: { type: 'maintenance', node: 'web-1', allowsDowntime: true } },
    { command: { type: 'deploy', version: 'v4' } },
    { command: { type: 'end-maintenance', node: 'web-1' } },
  ],
  'a release never starts': [
    { command: { type: 'deploy', version: 'v5', flaw: 'crashes' }, outcome: 'failure' },
  ],
  'a release fails in use while the old worker is busy': [
    {
      command: { type: 'deploy', version: 'v6', flaw: 'fails-in-use' },
      hasBusyWorkers: true,
      outcome: 'failure',
    },
  ],
  'a deploy is canceled while the old worker is busy': [
    {
      command: { type: 'deploy', version: 'v7' },
      hasBusyWorkers: true,
      disturbance: { type: 'cancel' },
      when: { inHookOf: 'web-1', afterMs: 6_000 },
      outcome: 'failure',
    },
  ],
  'the only agent is starved of CPU': [
    {
      // The fault starts in the migration, just before the node decides how to switch.
      command: { type: 'deploy', version: 'v8', migrateMs: 5_000 },
      when: { afterMs: 6_000 },
      disturbance: { type: 'starve-agent', nodes: ['web-1'], ...untilExit },
      outcome: 'either',
    },
  ],
  'a broken app is repaired during maintenance': [
    { command: { type: 'deploy', version: 'v9', flaw: 'fails-late', worksForMs: 25_000 } },
    { command: { type: 'maintenance', node: 'web-1', allowsDowntime: true } },
    { command: { type: 'deploy', version: 'v10' } },
    { command: { type: 'end-maintenance', node: 'web-1' } },
  ],
  'a broken app is repaired while the old worker is busy': [
    { command: { type: 'deploy', version: 'v15', flaw: 'fails-late', worksForMs: 25_000 } },
    { command: { type: 'deploy', version: 'v16' }, hasBusyWorkers: true },
  ],
  'the running release breaks while the next one hangs': [
    {
      command: { type: 'deploy', version: 'v17', flaw: 'hook-hangs' },
      disturbance: { type: 'break-app', nodes: ['web-1'], ...untilExit },
      when: { inHookOf: 'web-1' },
      outcome: 'failure',
    },
  ],
  'a key is revoked while the app runs, and while it is stopped': [
    { command: { type: 'deploy', version: 'v11' } },
    { command: { type: 'deploy', version: 'v12' } },
    { command: { type: 'rollback', version: 'v11' }, revokesKey: true, outcome: 'refusal' },
    { command: { type: 'restart' } },
    { command: { type: 'deploy', version: 'v13' } },
    { command: { type: 'stop' } },
    { command: { type: 'set-secret', value: 'secret-v13' } },
    { command: { type: 'start' }, revokesKey: true, outcome: 'refusal' },
    {
      command: { type: 'deploy', version: 'v14', flaw: 'crashes', starts: true },
      outcome: 'failure',
    },
    { command: { type: 'deploy', version: 'v13', starts: true } },
  ],
  'the only app dies': [
    { disturbance: { type: 'kill-app', nodes: ['web-1'], forMs: provingOutageMs } },
  ],
};
