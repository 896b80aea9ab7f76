import { randomUUID } from 'node:crypto';
import { join, resolve } from 'node:path';
import { problemText, reasonOf, reserveSpace, withReservedSpace } from '@tserf/agent/experimental';
import { type HandlerContext, TserfError } from '@tserf/agent/plugin';
import type { RolloutHost } from '../host/host.js';
import { commandOf, type HistoryEntry } from '../protocol/history.js';
import type { RolloutKind } from '../protocol/kind.js';
import { restartMarkersIn } from '../resource/restart-markers.js';
import { announcementText } from './announcement-text.js';
import { DeclaredServices } from './declared-services.js';
import type { RolloutContext } from './definition.js';
import { Network } from './network.js';
import { pausesUntil } from './pauses.js';

/** Maximum length of an event's text. Event payloads are small. */
const eventTextLimit = 300;

/** Implements the engine's host on top of a real agent's clock, disk, tags and network. */
export function agentHost(
  context: RolloutContext,
  kind: RolloutKind,
  {
    serviceOwners,
    ...resources
  }: Pick<
    RolloutHost,
    'resource' | 'whyMissing' | 'resources' | 'action' | 'locate' | 'prefetch'
  > & { serviceOwners(): ReadonlyMap<string, string> | undefined },
): RolloutHost {
  const { log, signal, leases } = context;
  if (leases === undefined)
    throw new TserfError('MISCONFIGURED', "a rollout plugin cannot run with 'thread: true'");
  const network = new Network(context, kind.protocol);
  const services = new DeclaredServices(context.services);

  // Remember the `operators` setting, so that a reload that removes it does not leave this node
  // unprotected while the plugin is still running.
  let operators = context.operators;
  function currentOperators() {
    operators ??= context.operators;
    if (context.options.unsigned) return undefined;
    if (operators !== undefined) return operators;
    throw new TserfError(
      'MISCONFIGURED',
      "set 'operators' in the agent's configuration, or 'unsigned: true' for this plugin",
    );
  }
  currentOperators();

  return {
    ...resources,
    kind,
    log,
    signal,
    leases,
    get operators() {
      return currentOperators();
    },
    get self() {
      return context.self;
    },
    members: () => context.members(),
    member: (name) => network.member(name),
    inventory: (options) => context.inventory(options),
    ask: network.ask,
    askAgent: network.askAgent,
    async declare(declared) {
      const owners = serviceOwners();
      await services.declare(declared.map((each) => ({ ...each, owner: owners?.get(each.name) })));
    },
    routing: context.services.routing,
    announce: (entry) => announceResult(context, kind, entry),
    report: (problems) => context.problem(problemText(problems)),
    warn: (name, problems) => context.services.warn(name, problemText(problems)),
    supervise: context.supervise,
    clockMs: () => Date.now(),
    nowMs: () => performance.now(),
    pause: pausesUntil(signal),
    random: () => Math.random(),
    newId: () => randomUUID(),
    async reserveSpace() {
      if (await reserveSpace(context.dir)) return undefined;
      return `the disk containing ${context.dir} is full: free some space, and try again`;
    },
    withReservedSpace: (work) => withReservedSpace(context.dir, work),
    restartMarkers: (resource) => restartMarkersIn(resolve(context.dir), resource),
    ...engineState(context),
  };
}

type StateAccess = Pick<RolloutHost, 'stateFile' | 'stateDirectory'>;

/** The engine keeps its files apart from the plugin's own. */
export function engineState(context: StateAccess): StateAccess {
  return {
    stateFile: (path, format) => context.stateFile(join('rollouts', path), format),
    stateDirectory: (path, format) => context.stateDirectory(join('rollouts', path), format),
  };
}

/**
 * Logs the result of a rollout or reconciliation, and sends the event `COMMAND-succeeded` or
 * `COMMAND-failed`.
 */
function announceResult(context: HandlerContext, kind: RolloutKind, entry: HistoryEntry) {
  const { log } = context;
  const { action, result } = entry;
  const text = announcementText(entry);
  log[result === 'succeeded' ? 'info' : 'error'](text);
  const outcome = result === 'succeeded' ? 'succeeded' : 'failed';
  context.count(outcome);
  const isInMaintenance = context.leases?.recordOf(context.self.name)?.type === 'maintenance';
  // Don't trigger an alert for a node in maintenance.
  if (action === 'reconcile' && outcome === 'failed' && isInMaintenance) return;
  const event = `${commandOf(entry, kind)}-${outcome}`;
  context
    .event(event, text.slice(0, eventTextLimit))
    .catch((error) => log.warn(`cannot send event ${event}: ${reasonOf(error)}`));
}
