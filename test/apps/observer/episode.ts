// What the observer can do to a site. Scripted and random runs are both sequences of episodes.

/** At most one command and one disturbance, after which the site gets time to settle. */
export interface Episode {
  readonly command?: Command;
  /** The node whose agent receives the command. Default: the balancer's. */
  readonly via?: string;
  readonly disturbance?: Fault | { readonly type: 'cancel' };
  /** When the disturbance starts. Default: at once, just before the command. */
  readonly when?: { readonly afterMs: number } | { readonly inHookOf: string };
}

export type Command =
  | Rollout
  | { readonly type: 'maintenance'; readonly node: string }
  | { readonly type: 'end-maintenance'; readonly node: string };

export type Rollout = { readonly to?: readonly string[] } & (
  | ({ readonly type: 'deploy'; readonly maxFailures?: number } & Release)
  | { readonly type: 'rollback'; readonly version: string }
  | { readonly type: 'restart' }
);

export interface Release {
  readonly version: string;
  /** A release without a flaw is a good one. */
  readonly flaw?: 'crashes' | 'fails-late' | 'loopback-only' | 'hook-hangs';
  /** How long a release that fails late works after each start. */
  readonly worksForMs?: number;
  /** How long the `after` hook takes before it restarts the app. */
  readonly hookMs?: number;
}

/** Ends processes on some nodes, and starts them again after `forMs`. */
export interface Fault {
  readonly type: 'kill-agent' | 'stop-agent' | 'kill-app' | 'kill-balancer';
  readonly nodes: readonly string[];
  readonly forMs: number;
}

/** The node that runs the load balancer. It has no app. */
export const balancerNode = 'balancer';

export function isRollout(command: Command | undefined): command is Rollout {
  return command?.type === 'deploy' || command?.type === 'rollback' || command?.type === 'restart';
}

/** Returns the arguments of `tserf`, apart from the source of a deploy and the common flags. */
export function argumentsOf(command: Command): string[] {
  const to = isRollout(command) && command.to ? [`-to=name=${command.to.join('|')}`] : [];
  switch (command.type) {
    case 'deploy': {
      const tolerance = command.maxFailures ? [`-max-failures=${command.maxFailures}`] : [];
      return ['deploy', 'shop', command.version, ...to, ...tolerance];
    }
    case 'rollback':
      return ['deploy', 'rollback', 'shop', command.version, ...to];
    case 'restart':
      return ['deploy', 'restart', 'shop', ...to];
    case 'maintenance':
      return ['maintenance', command.node];
    case 'end-maintenance':
      return ['maintenance', 'end', command.node];
  }
}
