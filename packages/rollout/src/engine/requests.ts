import { readJson } from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import { signingOrder } from '../desired-state/signing-order.js';
import { askAll, inBackground, type NoReply } from '../host/host.js';
import { ownerOf } from '../protocol/auxiliary.js';
import { controlSchema } from '../protocol/control.js';
import type { Envelope, Signed } from '../protocol/envelope.js';
import { type HistoryEntry, isInEffect, provisionalId } from '../protocol/history.js';
import { clipReason, noResponseFrom, sampleOf } from '../protocol/limits.js';
import type { Progress } from '../protocol/progress.js';
import { readSpec } from '../protocol/read-spec.js';
import type { EngineRequests } from '../protocol/requests.js';
import { type RollbackRefusal, RollbackRefusedError } from '../protocol/rollback.js';
import { isProven } from '../protocol/rollout-key.js';
import type { SpecOf } from '../protocol/spec.js';
import type { RolloutRef } from '../protocol/status.js';
import type { ExpectedStops, StopOutcome } from '../protocol/stop.js';
import type { EngineParts } from './parts.js';
import { clusterStatus } from './status.js';
import { awaitStop, stopSummary } from './stop-outcome.js';
import { verifyEverywhere } from './verify.js';

/** A committed spec that needs no rollout, and its entry in the history. */
interface Declared {
  readonly spec: SpecOf<'stop' | 'forget'>;
  readonly entry: HistoryEntry;
}

/**
 * Creates the handlers for requests from this agent's clients. Error messages are shown to the
 * operator.
 */
export function requestHandlers(parts: EngineParts): EngineRequests {
  const { host, store, coordinator } = parts;
  /** By resource, the outcome of the last stop that this agent has declared. */
  const stops = new Map<string, Promise<StopOutcome>>();
  return {
    async signing({ resource }) {
      const signatures = host.operators?.policy.signatures;
      return signatures === undefined ? null : { signatures, action: host.action(resource) };
    },
    turn: ({ change, by, ticket }) => coordinator.turn(change, by, ticket).catch(refusalOf),
    proposeRollback: ({ resource, to }) =>
      coordinator.proposeRollback(resource, to).catch(refusalOf),
    start: ({ envelope, privateKey, ticket }) => coordinator.start(envelope, privateKey, ticket),
    dryRun: ({ envelope, privateKey }) => parts.dryRuns.run(envelope, privateKey),
    verify: (input) => verifyEverywhere(parts, input),
    async progress({ coordinator: member, ...input }) {
      const { reply, failure, mismatch } = await host.ask(member, 'progress', input);
      if (failure !== undefined) throw noReply(member, failure, mismatch);
      return reply && withProvenEnd(reply, { rollout: input.rollout, coordinator: member });
    },
    control: ({ command, coordinator: member }) => control(parts, command, member),
    async managed({ resource, mayBeUnknown }) {
      await coordinator.catchUp(resource);
      if (store.isForgotten(resource)) return null;
      const isKnown = store.newest(resource) !== undefined;
      if (!isKnown && mayBeUnknown) return null;
      // Forgetting an auxiliary resource whose specs were lost tells its owner to do without it.
      const isAuxiliary = ownerOf(host.kind, resource) !== undefined;
      if (!isKnown && !isAuxiliary && !store.hasRejectedVersion(resource))
        throw store.noVersionError(resource);
      const { replies } = await askAll(host, 'inspect', { resource }, { tries: 1 });
      if (!isKnown && ![...replies.values()].some(({ status }) => status === 'target'))
        throw store.noVersionError(resource);
      const reported = [...replies.values()].flatMap((reply) =>
        reply.status === 'target' ? (reply.postdated ?? []) : [],
      );
      return signingOrder(host, store, resource, reported);
    },
    async declare({ envelope, expected = [] }) {
      const declared = await declare(parts, envelope);
      if (declared.spec.type === 'forget') return null;
      const outcome = concludeStop(parts, declared, expected);
      stops.set(declared.spec.resource, outcome);
      inBackground(host, outcome);
      return null;
    },
    async stopOutcome({ resource }) {
      const outcome = stops.get(resource);
      if (outcome !== undefined) return outcome;
      throw new TserfError(
        'NOT_FOUND',
        `this agent is no longer waiting for the stop of ${resource}: repeat the command`,
      );
    },
    status: (input) => clusterStatus(parts, input, { withOutput: false }),
    statusWithOutput: (input) => clusterStatus(parts, input, { withOutput: true }),
  };
}

/**
 * Accepts a reported success only if it comes with a commit signed by the rollout key. Otherwise,
 * any member that has seen the spec could pose as its coordinator.
 */
function withProvenEnd(progress: Progress, { rollout, coordinator }: RolloutRef): Progress {
  const { end } = progress;
  if (end === undefined || !isInEffect(end.result)) return progress;
  const spec = readSpec(progress.spec.envelope);
  if (spec?.id === rollout && isProven(spec, { type: 'commit' }, spec.envelope.commit))
    return progress;
  const reason = clipReason(
    `${coordinator} reported success without a valid commit: repeat the command`,
  );
  return { ...progress, end: { result: 'interrupted', code: 'rejected', reason, atMs: end.atMs } };
}

async function control({ host }: EngineParts, command: Signed, coordinator: string) {
  const verb = readJson(controlSchema, command.command)?.verb;
  if (verb === undefined) throw new TserfError('INVALID', 'the command is malformed');
  if (verb !== 'unlock') {
    const { reply, failure, mismatch } = await host.ask(coordinator, verb, { command });
    if (failure !== undefined) throw noReply(coordinator, failure, mismatch);
    if (reply.status === 'rejected')
      throw new TserfError('DENIED', `${coordinator} says: ${reply.message}`);
    return { nodes: sampleOf([coordinator]) };
  }
  // A node accepts a signed command only once.
  const asked = await askAll(host, verb, { command }, { tries: 1 });
  const replies = [...asked.replies];
  const applied = replies.flatMap(([name, { status }]) => (status === 'ok' ? name : []));
  const [rejection] = replies.flatMap(([name, reply]) =>
    reply.status === 'rejected' && reply.code !== 'unknown-rollout'
      ? `${name} says: ${reply.message}`.slice(0, 500)
      : [],
  );
  const refusal = rejection ?? noResponseFrom(sampleOf(asked.unknown), asked.mismatch);
  if (applied.length === 0)
    throw new TserfError('CONFLICT', refusal ?? 'the rollout no longer holds any leases');
  return { nodes: sampleOf(applied.sort()), refusal };
}

/** Makes a stop or a `forget` the desired state. Each node then acts on it by itself. */
async function declare(parts: EngineParts, envelope: Envelope): Promise<Declared> {
  const { host, store, verifier, coordinator } = parts;
  const beganMs = host.clockMs();
  const spec = await coordinator.verified(envelope);
  if (spec.type !== 'stop' && spec.type !== 'forget')
    throw new TserfError('INVALID', 'the spec requires a rollout');
  parts.executors.noteAnnounced(spec);
  const [reply] = await store.learn([spec.envelope]);
  if (reply?.status === 'rejected') throw new TserfError('DENIED', reply.message);
  if (!store.allOf(spec.resource).some(({ id }) => id === spec.id))
    throw new TserfError(
      'CONFLICT',
      `a newer spec for ${spec.resource} has arrived in the meantime: repeat the command`,
    );
  // Each node records by itself whether it has stopped.
  await verifier.record(spec, spec.type === 'stop' ? 'accepted' : 'succeeded', spec.type);
  const common = {
    resource: spec.resource,
    action: spec.type,
    by: await verifier.signerOf(spec),
    coordinator: host.self.name,
    beganMs,
    endedMs: host.clockMs(),
    nodes: sampleOf([]),
  };
  // A provisional entry remains only if this agent doesn't live to see the outcome.
  const reason = 'the nodes have not confirmed it';
  const entry: HistoryEntry =
    spec.type === 'stop'
      ? { ...common, id: provisionalId(spec.id), result: 'incomplete', reason }
      : { ...common, id: spec.id, result: 'succeeded' };
  await distribute(parts, { spec, entry });
  return { spec, entry };
}

/** Waits for the nodes and records the outcome, whether or not the client is still connected. */
async function concludeStop(
  parts: EngineParts,
  { spec, entry: { reason: _, ...provisional } }: Declared,
  expected: ExpectedStops,
): Promise<StopOutcome> {
  const outcome = await awaitStop(parts, spec.resource, expected);
  const endedMs = parts.host.clockMs();
  const entry = { ...provisional, id: spec.id, endedMs, ...stopSummary(outcome) };
  await distribute(parts, { spec, entry });
  return outcome;
}

async function distribute({ host, history }: EngineParts, { spec, entry }: Declared) {
  await history.add(entry);
  // Silent members get the spec through anti-entropy, like those that are down.
  await askAll(host, 'commit', { envelope: spec.envelope, entry }, { tries: 2 });
}

/** A refusal is sent as a reply, because an error would reach the client only as text. */
function refusalOf(error: unknown): RollbackRefusal {
  if (error instanceof RollbackRefusedError) return error.refusal;
  throw error;
}

function noReply(coordinator: string, failure: NoReply, mismatch: string | undefined): Error {
  if (mismatch !== undefined) return new TserfError('UNREACHABLE', `${coordinator}: ${mismatch}`);
  const what = failure === 'no-plugin' ? 'does not run the plugin' : 'is not responding';
  return new TserfError('UNREACHABLE', `${coordinator}, which coordinates the rollout, ${what}`);
}
