// See docs/internals/protocol/rollouts.md, "Expired signers".

import { readJson } from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import { askAll } from '../host/host.js';
import { ownerOf } from '../protocol/auxiliary.js';
import { renewalSchema } from '../protocol/control.js';
import { clipReason } from '../protocol/limits.js';
import { type Signed, type Spec, withRenewal } from '../protocol/spec.js';
import type { EngineParts } from './parts.js';

/**
 * Handles the `expiring` request. It lists only specs that this node stored while they were valid,
 * because any other could be a forgery. The newest spec comes first, so that a waiting node does
 * not install an older one while the rest are being signed.
 */
export async function expiringSpecs(parts: EngineParts, owner: string) {
  const { host, store, verifier, coordinator } = parts;
  await coordinator.catchUp(owner);
  const isAuxiliary = (name: string) => ownerOf(host.kind, name) === owner;
  for (const { spec, message } of await store.missed()) {
    if (spec.resource !== owner && !isAuxiliary(spec.resource)) continue;
    throw new TserfError(
      'CONFLICT',
      `this agent has not accepted ${spec.resource} ${spec.version}, because ${message}: connect to a node that has it (if none does, it may be forged, so revoke that key)`,
    );
  }
  const names = [...store.resources.filter(isAuxiliary), owner];
  const specs = names.flatMap((name) => store.allOf(name).toReversed());
  if (specs.length === 0) throw store.noVersionError(owner);

  const expiring = [];
  for (const spec of specs) {
    const { resource, id, version } = spec;
    const problem = (await verifier.signatureRejection(spec))?.message;
    const isListed = problem === undefined ? await verifier.expires(spec) : isDesired(parts, spec);
    if (isListed)
      expiring.push({ resource, id, version, by: await verifier.signerOf(spec), problem });
  }
  return expiring;
}

/** Handles the `renew` request. Members that miss the renewal get it through anti-entropy. */
export async function renew({ host, store }: EngineParts, renewal: Signed) {
  const fields = readJson(renewalSchema, renewal.command);
  const spec = fields && store.allOf(fields.resource).find(({ id }) => id === fields.renews);
  if (spec === undefined)
    throw new TserfError('CONFLICT', 'the spec has been replaced: repeat the command');
  const { envelope } = withRenewal(spec, renewal);
  const [own] = await store.learn([envelope]);
  if (own?.status === 'rejected') throw new TserfError('DENIED', own.message);
  const { replies } = await askAll(host, 'commit', { envelope }, { tries: 2 });
  const [refusal] = [...replies].flatMap(([name, reply]) =>
    reply.status === 'rejected' ? clipReason(`${name} says: ${reply.message}`) : [],
  );
  return { refusal };
}

function isDesired({ host, store }: EngineParts, spec: Spec): boolean {
  if (spec.isStop) return true;
  if (spec.content === undefined) return false;
  return host.members().some((member) => store.desiredFor(member, spec.resource) === spec);
}
