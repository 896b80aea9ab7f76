import type { Rollout } from '../coordinator/rollout.js';
import { rejected } from '../protocol/authorize.js';
import type { Control } from '../protocol/control.js';
import type { Signed } from '../protocol/envelope.js';
import { takeFitting } from '../protocol/limits.js';
import {
  type Acknowledgment,
  type MessageInput,
  type MessageName,
  type MessageReply,
  pageSizes,
} from '../protocol/messages.js';
import { progressPageSize } from '../protocol/progress.js';
import type { EngineParts } from './parts.js';
import { localStatus } from './status.js';
import { verifyLocally } from './verify.js';

export type MessageHandlers = {
  readonly [Name in MessageName]: (
    input: MessageInput<Name>,
    call: { readonly from: string },
  ) => MessageReply<Name> | Promise<MessageReply<Name>>;
};

/** Routes messages from other members to the engine's components. */
export function messageHandlers(parts: EngineParts): MessageHandlers {
  const { host, store, verifier, history, antiEntropy, target, coordinator } = parts;

  async function applyControl(
    verb: 'promote' | 'cancel',
    command: Signed,
    apply: (rollout: Rollout, control: Control) => Acknowledgment | Promise<Acknowledgment>,
  ): Promise<Acknowledgment> {
    const control = await verifier.acceptControl(verb, command);
    if ('status' in control) return control;
    const rollout = coordinator.running(control.rollout);
    if (rollout?.spec.resource === control.resource) return apply(rollout, control);
    return rejected('unknown-rollout', 'the rollout is no longer running');
  }

  async function unlock(command: Signed): Promise<Acknowledgment> {
    const control = await verifier.acceptControl('unlock', command);
    if ('status' in control) return control;
    const rollout = coordinator.running(control.rollout);
    const isCoordinator = rollout?.spec.resource === control.resource;
    const reply = isCoordinator ? rollout.unlock(control.by) : undefined;
    const wasLeased = await target.unlock(control);
    if (reply !== undefined) return reply;
    if (wasLeased) return { status: 'ok' };
    return rejected('unknown-rollout', 'the rollout holds no lease on this node');
  }

  return {
    inspect: (message) => target.inspect(message),
    admit: (message) => target.admit(message),
    step: (message) => target.step(message),
    halt: (message) => target.halt(message),
    poll: (message) => target.poll(message),
    check: (message) => target.check(message),
    commit: (message) => target.commit(message),
    migrated: (message) => target.migrated(message),
    abort: (message) => target.abort(message),
    preview: (message) => parts.previews.handle(message),
    verify: (message) => verifyLocally(parts, message),

    progress({ rollout, offset }) {
      const progress = coordinator.progress(rollout);
      if (progress === undefined) return null;
      return { ...progress, nodes: progress.nodes.slice(offset, offset + progressPageSize) };
    },
    promote: ({ command }) => applyControl('promote', command, (rollout) => rollout.promote()),
    cancel: ({ command }) =>
      applyControl('cancel', command, (rollout, { by }) => rollout.cancel(by)),
    unlock: ({ command }) => unlock(command),

    digest: ({ digest }, { from }) => ({
      digest: antiEntropy.handleDigest(from, digest),
      isPartial: store.problem === undefined ? undefined : true,
    }),
    specIds: ({ offset }) =>
      store.all.slice(offset, offset + pageSizes.specIds).map(({ id }) => id),
    specs: ({ ids }) => store.all.flatMap((spec) => (ids.includes(spec.id) ? spec.envelope : [])),
    async find({ resource: name, version }) {
      const resource = host.resource(name);
      const originals = takeFitting(
        store.originals.of(name, version).slice(0, pageSizes.originals),
      );
      if (resource === undefined) return { originals };
      return { originals, content: await resource.find(version).catch(() => undefined) };
    },

    status: (message) => localStatus(parts, message),
    historyDigests: ({ sinceMs }) => history.digests(sinceMs),
    historyIds: ({ log, sinceMs }) => history.idsOf(log, sinceMs),
    historyEntries: ({ ids }) => takeFitting(history.withIds(ids)),
  };
}
