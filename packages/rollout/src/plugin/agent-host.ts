import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { type HandlerContext, pause, problemText, reasonOf, writingTo } from '@tserf/agent/plugin';
import type { RolloutHost } from '../host/host.js';
import type { RolloutKind } from '../protocol/kind.js';
import type { HistoryEntry } from '../protocol/messages.js';
import type { RolloutContext } from './definition.js';
import type { Peers } from './peers.js';
import type { ServiceHealth } from './service-health.js';
import { StateFiles } from './state-files.js';

/** Maximum length of the text of an event, which has little room. */
const eventTextLimit = 300;

/** Implements the engine's host with a real agent: its clock, disk, tags and network. */
export async function openHost(
  context: RolloutContext,
  kind: RolloutKind,
  peers: Peers,
  health: ServiceHealth,
  resources: Pick<RolloutHost, 'resource' | 'resources' | 'action'>,
): Promise<RolloutHost> {
  const { log, signal } = context;
  const dir = join(context.dir, 'rollouts');
  const state = await StateFiles.open(dir);
  /** The resources that keep this node out of the load balancers. */
  const draining = new Set<string>();

  // A reload that removes the setting must not leave this node unprotected until the plugin has stopped.
  let operators = context.operators;
  function currentOperators() {
    operators ??= context.operators;
    if (context.options.unsigned) return undefined;
    if (operators !== undefined) return operators;
    throw new Error("the agent needs the setting 'operators', or this plugin 'unsigned: true'");
  }
  currentOperators();

  return {
    ...resources,
    log,
    signal,
    saved: state.saved,
    get operators() {
      return currentOperators();
    },
    get self() {
      return context.self;
    },
    members: () => context.members(),
    ask: (name, message) => peers.askOne(name, message),
    tellAll: (digest) => peers.announce(digest),
    ended: (entry) => announceResult(context, kind, entry),
    report: (problems) => context.problem(problemText(problems)),
    failure: (name) => health.failure(name),
    clockMs: () => Date.now(),
    nowMs: () => performance.now(),
    async pause(ms) {
      await pause(ms, signal);
      signal.throwIfAborted();
    },
    random: () => Math.random(),
    newId: () => randomUUID(),
    write: (name, text) => writingTo(dir, state.write(name, text)),
    drain(name, isDraining) {
      if (isDraining) draining.add(name);
      else draining.delete(name);
      return context.setTag('drain', draining.size > 0 ? 'true' : undefined);
    },
  };
}

/** Logs the result of a rollout, and sends the event `COMMAND-succeeded` or `COMMAND-failed`. */
function announceResult(context: HandlerContext, { command }: RolloutKind, entry: HistoryEntry) {
  const { log } = context;
  const { action, resource, version, result, reason, nodes, by } = entry;
  const what =
    action === 'rollback' ? `rollback of ${resource} to ${version}` : `${resource} ${version}`;
  const count = nodes.length === 1 ? nodes[0] : `${nodes.length} nodes`;
  const where = nodes.length === 0 ? '' : ` on ${count}`;
  const text = `${what} ${result}${where} (${by})${reason === undefined ? '' : `: ${reason}`}`;
  log[result === 'succeeded' ? 'info' : 'error'](text);
  const outcome = result === 'succeeded' ? 'succeeded' : 'failed';
  context.count(outcome);
  const event = `${command}-${outcome}`;
  context
    .event(event, text.slice(0, eventTextLimit))
    .catch((error) => log.warn(`cannot send the event ${event}: ${reasonOf(error)}`));
}
