import { balancerNode, type Episode } from './episode.ts';
import { provingOutageMs } from './timing.ts';

export type Scripts = Readonly<Record<string, readonly Episode[]>>;

/**
 * Sequences in which it is easy to report something untrue. Each starts with `v0` on three servers.
 * The last episode is the test, and any others must succeed.
 */
export const scripts: Scripts = {
  // Refusing every command would satisfy the checks, but not this sequence.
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
    },
  ],
  'a release listens only on 127.0.0.1': [
    { command: { type: 'deploy', version: 'v1', flaw: 'loopback-only' } },
  ],
  'the balancer dies': [
    { disturbance: { type: 'kill-balancer', nodes: [balancerNode], forMs: provingOutageMs } },
  ],
  'an agent stops during its hook': [
    {
      command: { type: 'deploy', version: 'v1', hookMs: 5_000 },
      disturbance: { type: 'stop-agent', nodes: ['web-2'], forMs: 0 },
      when: { inHookOf: 'web-2' },
    },
  ],
  'a rollback names a version that only one node had': [
    { command: { type: 'deploy', version: 'v1', to: ['web-3'] } },
    { command: { type: 'deploy', version: 'v2' } },
    { command: { type: 'rollback', version: 'v1' } },
  ],
  'a rollback follows a deploy that was repeated on one node': [
    { command: { type: 'deploy', version: 'v1' } },
    { command: { type: 'deploy', version: 'v1', to: ['web-2'] } },
    { command: { type: 'rollback', version: 'v0' } },
  ],
};

/** The same for a single server, which is also the balancer. */
export const oneServerScripts: Scripts = {
  'the only agent is killed while a release boots': [
    { command: { type: 'deploy', version: 'v1' } },
    { command: { type: 'rollback', version: 'v0' } },
    { command: { type: 'restart' } },
    {
      via: 'web-1',
      command: { type: 'deploy', version: 'v4', hookMs: 5_000 },
      disturbance: { type: 'kill-agent', nodes: ['web-1'], forMs: 0 },
      when: { inHookOf: 'web-1' },
    },
  ],
  'a broken app is repaired during maintenance': [
    { command: { type: 'deploy', version: 'v1', flaw: 'fails-late', worksForMs: 25_000 } },
    { command: { type: 'maintenance', node: 'web-1' } },
    { command: { type: 'deploy', version: 'v3' } },
    { command: { type: 'deploy', version: 'v4' } },
    { command: { type: 'end-maintenance', node: 'web-1' } },
  ],
  'the only app dies': [
    { disturbance: { type: 'kill-app', nodes: ['web-1'], forMs: provingOutageMs } },
  ],
};
