import type { MemberRecord } from '@tserf/client';
import type { ProfileName } from '@tserf/core';

/** How long an agent may take to stop. */
export const STOP_MS = 4_000;

/** Where the agents get their handlers from. */
export type HandlerSource =
  | { readonly type: 'default' }
  | {
      readonly type: 'plugin';
      readonly use: string;
      readonly options: object | undefined;
      readonly everyMs?: number;
    }
  | { readonly type: 'file'; readonly path: string };

/** The configuration of one agent. */
export interface AgentSpec {
  readonly name: string;
  readonly gossipPort: number;
  readonly rpcPort: number;
  /** The dashboard's port. Only the first agent serves it. */
  readonly httpPort?: number;
  /** A configuration file overrides these. */
  readonly tags: Readonly<Record<string, string>>;
  readonly profile: ProfileName;
  readonly source: HandlerSource;
  /** The cluster's temporary directory. */
  readonly dir: string;
  /** What `~` means for this agent. */
  readonly home: string;
}

/** From `tserf dev` to an agent's process. */
export type AgentRequest =
  | { readonly type: 'start'; readonly spec: AgentSpec; readonly join: readonly string[] }
  | { readonly type: 'leave' }
  | { readonly type: 'shutdown' };

/** From an agent's process to `tserf dev`. Log lines go to its standard output. */
export type AgentReport =
  | { readonly type: 'started' }
  | { readonly type: 'notice'; readonly details: string }
  | { readonly type: 'failed'; readonly reason: string }
  | { readonly type: 'members'; readonly members: readonly MemberRecord[] }
  | { readonly type: 'event'; readonly what: string; readonly details: string };
