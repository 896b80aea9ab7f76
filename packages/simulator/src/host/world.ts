import type {
  Endpoint,
  Keyring,
  PacketSeal,
  SerfEffect,
  SerfNotice,
  SerfOptions,
  SerfReport,
  Tags,
} from '@tserf/core/pure';
import type { RandomSource } from '../determinism/random-source.js';
import type { TraceHash } from '../determinism/trace-hash.js';
import type { VirtualTime } from '../determinism/virtual-time.js';
import type { StepChecks } from '../invariants/step-checks.js';
import type { VerdictChecks } from '../invariants/verdict-checks.js';
import type { Machine } from '../network/connections.js';
import type { Network } from '../network/network.js';
import type { Streams } from '../network/streams.js';
import type { WatchStreams } from '../network/watch-streams.js';

export type Packet = Extract<SerfEffect, { type: 'packet' }>;

/** A machine's address, both as an endpoint and in wire format. */
export interface Address {
  readonly endpoint: Endpoint;
  /** 4 bytes, or 16 for the IPv4-mapped form. */
  readonly bytes: Uint8Array;
}

/** The environment of a host. */
export interface World {
  readonly time: VirtualTime;
  readonly network: Network;
  readonly streams: Streams;
  readonly watches: WatchStreams;
  readonly random: RandomSource;
  readonly hash: TraceHash;
  readonly checks: StepChecks;
  readonly verdicts: VerdictChecks;
  /** Packet settings without keys, since each machine has its own keyring. */
  readonly seal: PacketSeal;
  readonly retryJoinMs: number;
  /** Whether nodes keep snapshots. */
  readonly keepsSnapshots: boolean;
  optionsFor(name: string, address: Address, tags: Tags): SerfOptions;
  /** The keys of a new machine; `undefined` without encryption. */
  keyring(): Keyring | undefined;
  /** The current addresses of the other seeds, as DNS would return them. */
  seedsFor(host: Machine): Endpoint[];
  /** The current address of a node, as DNS would return it. */
  lookUp(name: string): Endpoint;
  send(from: Machine, packet: Packet): void;
  started(host: Machine): void;
  stopped(host: Machine): void;
  /** Called with every notice and report of a node. */
  observe(host: Machine, notice: SerfNotice | SerfReport): void;
}
