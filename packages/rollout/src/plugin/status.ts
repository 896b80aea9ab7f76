import { byCodePoint, within } from '@tserf/agent/plugin';
import { resourcesLimit } from '../desired-state/spec-store.js';
import type { Engine } from '../engine/engine.js';
import type { Member } from '../host/host.js';
import type { Answer, ResourceState } from '../protocol/messages.js';
import type { Status } from '../protocol/requests.js';
import type { Spec } from '../protocol/spec.js';
import { type Peers, replyLimitMs } from './peers.js';

interface StatusSources {
  readonly engine: Engine;
  readonly peers: Peers;
  members(): readonly Member[];
}

/**
 * The state of one resource, or of all, on each node. Resources that were never rolled out are included. The desired state is the one that
 * this node knows: a member that is down does not answer, and one that has just returned may not know it.
 */
export async function clusterStatus(
  { engine, peers, members }: StatusSources,
  resource: string | undefined,
): Promise<Status> {
  let answers = await peers.ask({ type: 'status', resource });
  // This node may be the one that has just returned. A member that hands out specs without end must not hold up the status.
  if (await within(replyLimitMs, engine.learnFrom(answers), false))
    answers = await peers.ask({ type: 'status', resource });
  const refusals = new Map<Spec | undefined, string | undefined>();
  for (const spec of engine.specs)
    if (spec.resource === (resource ?? spec.resource))
      refusals.set(spec, (await engine.verifier.verify(spec)).refusal);
  const states = statesByResource(answers);

  function stateOf(name: string, member: Member): Status[number]['nodes'] {
    const spec = engine.desiredFor(member, name);
    const desired = spec?.content && spec.version;
    const answer = states.get(name)?.get(member.name);
    if (answer === undefined)
      return member.status === 'failed' && desired !== undefined
        ? [{ name: member.name, desired, isCurrent: false, problem: 'this member has failed' }]
        : [];
    const { resource: _, ...state } = answer;
    const isCurrent = state.isCurrent && (desired ?? state.version) === state.version;
    const problem = state.problem ?? (isCurrent ? undefined : refusals.get(spec));
    return [{ name: member.name, ...state, desired: desired ?? state.desired, isCurrent, problem }];
  }

  const sorted = members().toSorted((one, other) => byCodePoint(one.name, other.name));
  return [...states.keys()].sort(byCodePoint).map((name) => ({
    resource: name,
    nodes: sorted.flatMap((member) => stateOf(name, member)),
  }));
}

/** By resource, then by node. Resources beyond `resourcesLimit` are dropped. */
function statesByResource(answers: ReadonlyMap<string, Answer>) {
  const states = new Map<string, Map<string, ResourceState>>();
  for (const [node, { resources = [] }] of answers)
    for (const state of resources)
      if (states.size < resourcesLimit || states.has(state.resource))
        states.set(state.resource, (states.get(state.resource) ?? new Map()).set(node, state));
  return states;
}
