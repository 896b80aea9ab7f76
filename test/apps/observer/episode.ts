// What the observer can do to a site. Scripted and random runs are both sequences of episodes.

/** At most one command and one disturbance, after which the site gets time to settle. */
export interface Episode {
  readonly command?: Command;
  /** The node whose agent receives the command. Default: the balancer's. */
  readonly via?: string;
  readonly disturbance?: Fault | { readonly type: 'cancel' };
  /** When the disturbance starts. Default: at once, just before the command. */
  readonly when?: {
    readonly inHookOf?: string;
    /** Counts from the start of that hook, or else of the command. */
    readonly afterMs?: number;
  };
  /** The running workers need 20 s to stop, instead of 2 s. */
  readonly hasBusyWorkers?: boolean;
  /** First replaces the key that has signed the deploys so far. Another one signs all other commands. */
  readonly revokesKey?: boolean;
}

export type Command =
  | Rollout
  | { readonly type: 'stop' }
  | { readonly type: 'maintenance'; readonly node: string; readonly allowsDowntime?: boolean }
  | { readonly type: 'end-maintenance'; readonly node: string };

export type Rollout = { readonly to?: readonly string[] } & (
  | ({
      readonly type: 'deploy';
      readonly maxFailures?: number;
      readonly starts?: boolean;
    } & Release)
  | { readonly type: 'rollback'; readonly version: string; readonly starts?: boolean }
  | { readonly type: 'start' }
  /** `setting` is a new value for the `env` in every node's entry. */
  | { readonly type: 'restart'; readonly setting?: string }
  | { readonly type: 'set-secret'; readonly value: string }
);

export interface Release {
  readonly version: string;
  /** A release without a flaw is a good one. */
  readonly flaw?: 'crashes' | 'fails-late' | 'fails-in-use' | 'loopback-only' | 'hook-hangs';
  /** How long a release that fails late works after each start. */
  readonly worksForMs?: number;
  /** How long the `after` hook takes before it restarts the app. */
  readonly hookMs?: number;
  readonly migrateMs?: number;
}

/** Affects some nodes, and is repaired after `forMs`. */
export interface Fault {
  readonly type:
    | 'kill-agent'
    | 'stop-agent'
    /** The agent gets hardly any CPU time. */
    | 'starve-agent'
    /** No packet passes between the node and the others. */
    | 'cut-off'
    | 'kill-app'
    /** The running web process answers with errors. A new one works. */
    | 'break-app'
    | 'kill-balancer';
  readonly nodes: readonly string[];
  readonly forMs: number;
  /** It is repaired earlier if the command exits. */
  readonly endsAtExit?: boolean;
}

/** The value of the app's secret, if it has one, until a command changes it. */
export const firstSecret = 'secret-v0';

export function isRollout(command: Command | undefined): command is Rollout {
  return command !== undefined && command.type !== 'stop' && !('node' in command);
}

/** Whether a command asks to end a stop. */
export function isStart(command: Command | undefined): boolean {
  if (command === undefined) return false;
  return command.type === 'start' || ('starts' in command && command.starts === true);
}

/** Whether a fault keeps agents from doing their work, and leaves all other processes running. */
export function hitsAgents({ type }: Fault): boolean {
  return ['kill-agent', 'stop-agent', 'starve-agent', 'cut-off'].includes(type);
}

/** Returns the arguments of `tserf`, apart from those that name files, and the common flags. */
export function argumentsOf(command: Command): string[] {
  const to = isRollout(command) && command.to ? [`-to=name=${command.to.join('|')}`] : [];
  const start = isStart(command) ? ['-start'] : [];
  switch (command.type) {
    case 'deploy': {
      const tolerance = command.maxFailures ? [`-max-failures=${command.maxFailures}`] : [];
      return ['deploy', 'shop', command.version, ...to, ...tolerance, ...start];
    }
    case 'rollback':
      return ['deploy', 'rollback', 'shop', command.version, ...to, ...start];
    case 'stop':
    case 'start':
      return ['deploy', command.type, 'shop'];
    case 'restart':
      return ['deploy', 'restart', 'shop', ...to];
    case 'set-secret':
      return ['secret', 'set', 'shop'];
    case 'maintenance':
      return ['maintenance', command.node, ...(command.allowsDowntime ? ['-allow-downtime'] : [])];
    case 'end-maintenance':
      return ['maintenance', 'end', command.node];
  }
}
