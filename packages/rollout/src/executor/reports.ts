// Gathers what the texts of node-plan/status.ts need.

import { reasonOf, serviceKey } from '@tserf/agent/experimental';
import type { ManagedResource } from '../host/managed-resource.js';
import { resourceKey } from '../leases/keys.js';
import { type Facts, has } from '../node-plan/facts.js';
import { lagOf } from '../node-plan/lag.js';
import {
  behindText,
  type Findings,
  failureTextOf,
  isCurrent,
  lastErrorOf,
  stopProblemOf,
  verdictOf,
} from '../node-plan/status.js';
import { ownerOf } from '../protocol/auxiliary.js';
import { clipOutput } from '../protocol/limits.js';
import { type ResourceState, remediesLimit } from '../protocol/status.js';
import type { Executor } from './executor.js';
import type { NodeParts } from './executors.js';

/**
 * Returns a resource's state on this node, or undefined if this node does not have the resource or
 * the resource is no longer managed.
 */
export async function stateOf(parts: NodeParts, name: string): Promise<ResourceState | undefined> {
  const { host, executors, verifier } = parts;
  const executor = executors.find(name);
  const resource = host.resource(name);
  if (executor === undefined || resource === undefined) return undefined;
  const { facts } = executor;
  const { specs, admission } = facts;
  const holder = host.leases.holderOf([resourceKey(host, name)]);
  if (specs.forgetting && (holder ?? facts.stateProblem ?? specs.stop) === undefined)
    return undefined;
  const rollout = holder?.isPreemptible ? undefined : holder;
  const state = {
    resource: name,
    version: facts.journal.actual?.version,
    desired: specs.desired?.version,
    phase: executor.phase,
    leasedTo: rollout && { rollout: rollout.id, coordinator: rollout.coordinator },
    action: rollout && admission?.spec.id === rollout.id ? admission.spec.type : undefined,
    relatedRollout: rollout ? undefined : relatedRollout(parts, name, resource),
    output: clipOutput(lastErrorOf(facts)?.output ?? ''),
    service: resource.service,
    // During a change, the port may already belong to the next version.
    port: executor.isChanging ? undefined : executors.declarationOf(name)?.service?.port,
  };
  const findings = await findingsOf(parts, executor, facts, resource);
  const verdict = verdictOf(facts, { ...findings, isLeased: holder !== undefined });
  return {
    ...state,
    ...verdict,
    ...(verdict.remedies && { remedies: verdict.remedies.slice(0, remediesLimit) }),
    stop: specs.stop && (await verifier.describeStop(specs.stop)),
  };
}

/** Says why this node has not reached its goal, unless that is no reason for a warning. */
export async function whyBehind(
  { executors }: NodeParts,
  executor: Executor,
): Promise<string | undefined> {
  const { facts } = executor;
  const stopProblem = stopProblemOf(facts);
  if (stopProblem !== undefined) return `${facts.name}: ${stopProblem}`;
  const lag = lagOf(facts);
  if (lag === undefined || lag === 'unleased' || !facts.isConfigured) return undefined;
  return behindText(facts, {
    refusal: await refusalOf(executor, facts),
    drift: has(facts, facts.specs.desired) ? await executor.condition.drift() : undefined,
    isOnStandby: executors.isOnStandby(facts.name),
  });
}

async function findingsOf(
  parts: NodeParts,
  executor: Executor,
  facts: Facts,
  resource: ManagedResource,
): Promise<Omit<Findings, 'isLeased'>> {
  const { host, verifier, executors } = parts;
  const { name, condition } = executor;
  const { desired, stop } = facts.specs;
  const needsNoSignature = host.kind.auxiliaries?.isOnlyForCurrentNodes?.(name);
  const isOnStandby = executors.standby.isConfirmed && executors.isOnStandby(name);
  const drain = isOnStandby ? 'standby' : executors.declarationOf(name)?.drain;
  const states = await Promise.all(auxiliariesOf(parts, name).map((each) => stateOf(parts, each)));
  const trouble = await troubleOf(executor, facts);
  const { warning, doubt } = await warningOf(resource);
  return {
    trouble,
    distrust: {
      desired: desired && !needsNoSignature ? await verifier.rejection(desired) : undefined,
      stop: stop && (await verifier.rejection(stop)),
    },
    rejectedAuxiliary: condition.rejectedAuxiliary,
    auxiliaries: states.filter((state) => state !== undefined),
    isAwaited: condition.awaitsRelease,
    drain,
    warnings: [warning, condition.routingDoubt],
    doubt,
  };
}

async function warningOf(
  resource: ManagedResource,
): Promise<{ readonly warning?: string | undefined; readonly doubt?: string }> {
  try {
    return { warning: await resource.warning?.() };
  } catch (error) {
    return { doubt: reasonOf(error) };
  }
}

async function troubleOf(executor: Executor, facts: Facts): Promise<string | undefined> {
  if ((facts.stateProblem ?? facts.specs.stop) !== undefined) return undefined;
  return isCurrent(facts) ? executor.condition.damage() : refusalOf(executor, facts);
}

async function refusalOf(executor: Executor, facts: Facts): Promise<string | undefined> {
  return failureTextOf(facts) === undefined ? executor.refusal() : undefined;
}

function auxiliariesOf({ host, executors }: NodeParts, owner: string): string[] {
  const names = executors.all.map(({ name }) => name);
  return names.filter((name) => ownerOf(host.kind, name) === owner).sort();
}

function relatedRollout(
  parts: NodeParts,
  name: string,
  { service }: ManagedResource,
): ResourceState['relatedRollout'] {
  const { host } = parts;
  const keys = auxiliariesOf(parts, name).map((each) => resourceKey(host, each));
  if (service !== undefined) keys.push(serviceKey(service));
  return keys.map((key) => host.leases.holderOf([key])?.cancel).find(Boolean);
}
