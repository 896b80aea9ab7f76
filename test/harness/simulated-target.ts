import { randomUUID } from 'node:crypto';
import {
  LeaseTable,
  leaseProtocol,
  type ServiceReport,
  StateFiles,
} from '@tserf/agent/experimental';
import type { Protocol } from '@tserf/agent/plugin';
import { CallError } from '@tserf/client';
import { parseInput, type QueryAddress } from '@tserf/client/protocol';
import { type HistoryEntry, rolloutProtocol } from '@tserf/rollout/protocol';
import { Engine } from '../../packages/rollout/src/engine/engine.ts';
import type { ManagedService, RolloutHost } from '../../packages/rollout/src/host/host.ts';
import type { ManagedResource } from '../../packages/rollout/src/host/managed-resource.ts';
import { pausesUntil } from '../../packages/rollout/src/plugin/pauses.ts';
import type { Responder, SimulatedMember } from './simulated-members.ts';

const plugin = 'deploy';
const { queries } = rolloutProtocol(plugin);
const nothing = async () => undefined;
const ignore = () => {};

/** A resource that drains for one second on each change, but fetches and installs nothing. */
const shop: ManagedResource = {
  service: 'shop',
  health: undefined,
  drainMs: 1_000,
  refuses: nothing,
  prepare: nothing,
  activate: nothing,
  restore: nothing,
  start: nothing,
  prune: nothing,
  find: nothing,
};

/**
 * Gives a simulated member the `shop` app, backed by the real rollout engine and lease table. The
 * member is passive. It has no disk, doesn't verify operators, and runs neither anti-entropy nor
 * reconciliation.
 */
export async function simulatedTarget(
  member: SimulatedMember,
  history: readonly HistoryEntry[],
): Promise<Responder> {
  let service: ManagedService | undefined;
  const leases = new LeaseTable({
    nowMs: () => performance.now(),
    newToken: randomUUID,
    known: () => reportOf(service),
    probe: async () => reportOf(service),
  });
  const self = { name: member.name, tags: { role: 'web' }, status: 'alive' } as const;
  const { signal } = new AbortController();
  const silence = async () => ({ failure: 'silent' }) as const;
  const readSync = (path: string) =>
    path === 'history.json' ? JSON.stringify({ version: 1, data: history }) : undefined;
  const stateFiles = new StateFiles(
    { warn: ignore, logError: console.error },
    {
      list: async () => [],
      read: async (path) => readSync(path),
      readSync,
      write: nothing,
      keep: nothing,
    },
  );
  const host: RolloutHost = {
    self,
    leases,
    // A node that is the only one would not wait for its drain.
    inventory: async () => [
      {
        name: 'other',
        isAlive: true,
        hasShutDown: false,
        isForeign: true,
        plugins: undefined,
        services: [],
      },
    ],
    kind: { plugin, command: plugin, action: plugin },
    log: { debug: ignore, info: ignore, warn: console.error, error: console.error },
    operators: undefined,
    signal,
    reserveSpace: nothing,
    withReservedSpace: (work) => work(),
    restartMarkers: () => ({ pathOf: () => '', count: async () => 0, clear: nothing }),
    stateFile: (path, format) => stateFiles.open(path, format),
    stateDirectory: (path, format) => stateFiles.openDirectory(path, format),
    action: () => plugin,
    members: () => [self],
    member: (name) => (name === self.name ? self : undefined),
    resources: () => ['shop'],
    resource: () => shop,
    whyMissing: (name) => `${name} is not configured here`,
    ask: silence,
    askAgent: silence,
    routing: async () => ({ state: 'unknown', isIdle: false, isUnused: false }),
    async declare(services) {
      [service] = services;
      member.setTags({ ...self.tags, ...(service?.isDrained && { drain: service.name }) });
    },
    locate: nothing,
    prefetch: nothing,
    announce: ignore,
    report: ignore,
    warn: ignore,
    supervise: nothing,
    clockMs: Date.now,
    nowMs: () => performance.now(),
    pause: pausesUntil(signal),
    random: Math.random,
    newId: randomUUID,
  };
  const engine = await Engine.open(host);
  await engine.parts.executors.start();
  return (query, json, from) =>
    query.plugin === plugin
      ? answer({ queries, functions: engine.messages }, query, json, from)
      : answer({ queries: leaseProtocol.queries, functions: leases.queries }, query, json, from);
}

function reportOf(service: ManagedService | undefined): ServiceReport | undefined {
  if (service === undefined) return undefined;
  const { name, condition } = service;
  return { name, availability: condition === 'ready' ? 'serving' : condition };
}

interface Implementation {
  readonly queries: Protocol['queries'];
  readonly functions: Readonly<Record<string, (input: never, call: { from: string }) => unknown>>;
}

async function answer(
  { queries, functions }: Implementation,
  { name }: QueryAddress,
  json: Uint8Array,
  from: string,
): Promise<unknown> {
  const declared = queries[name];
  const run = functions[name];
  if (!declared || !run) throw new CallError('NO_PLUGIN', `'${name}' is not simulated`);
  return run((await parseInput(declared.input, json)) as never, { from });
}
