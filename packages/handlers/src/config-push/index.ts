import { reasonOf } from '@tserf/agent/plugin';
import { defineRolloutPlugin, type ProposedUpdate, type Rollouts } from '@tserf/rollout';
import { accept } from './acceptance.js';
import { overlaps } from './destination.js';
import { fileContentSchema, problemsOf, pushLimits } from './file-content.js';
import { fileResource } from './file-resource.js';
import { options } from './options.js';
import { adminAction, kind, protocol } from './protocol.js';
import { PushStates } from './push-states.js';
import { askForKeys } from './secret/claimed-keys.js';
import { hostProofIn, keyStatement } from './secret/host-proof.js';
import { makeNodeKey, nodeKeyIn } from './secret/node-key.js';
import { renderTemplate } from './template.js';
import { TemplateMembers } from './template-members.js';
import { isSensitive, recordInitialFiles, trustFileAt } from './trust-file.js';

/** Writes the files that `tserf push` sends, and keeps templates current when members change. */
export default defineRolloutPlugin({
  kind,
  protocol,
  // Files are named by POSIX paths, and their modes and owners protect secrets.
  platforms: ['!win32'],
  options,
  files: pushLimits,
  async setup(context, rollouts) {
    // With a full disk, the first use tries again and reports the error.
    await makeNodeKey(context.dir).catch(() => {});
    await recordInitialFiles(context).catch((error) => context.log.warn(reasonOf(error)));
    const key = nodeKeyIn(context.dir);
    const proofOf = hostProofIn(context.dir);
    const members = new TemplateMembers(context, rollouts.refresh);
    const states = await PushStates.open(context.dir);
    const host = { context, states, members, key, files: rollouts.files, specs: rollouts.specs };

    return {
      resource: (path) => fileResource(path, host),
      action: (path) => (trustFileAt(path, context) ? adminAction : undefined),
      isSensitive: (spec) => isSensitive(spec, context),
      overlaps,
      async admit(update) {
        const { isTemplate } = checkedSettings(update, rollouts);
        for (const { type, path, bytes } of (isTemplate && (await update.files?.read())) || [])
          if (type === 'file') await renderTemplate(path, bytes, context);
      },
      onMembers: () => members.changed(),
      stop: () => members.stop(),
      requests: {
        key: async () => (await key()).publicKey,
        keys: ({ path, to }) => askForKeys(context, path, to),
      },
      queries: {
        async claim({ path }) {
          if (typeof accept(path, context) === 'string') return null;
          const { publicKey } = await key();
          const cluster = context.operators?.policy.trustDomain ?? '';
          const statement = keyStatement({ cluster, node: context.self.name, key: publicKey });
          return { key: publicKey, proof: await proofOf(statement, context.options.root) };
        },
      },
    };
  },
});

/** @throws {Error} If the update is invalid, or would replace a secret with a plain file by accident. */
function checkedSettings({ resource, content, params }: ProposedUpdate, rollouts: Rollouts) {
  const { data, error } = fileContentSchema.safeParse(content);
  if (error !== undefined) throw new Error(problemsOf(error));
  const wasSecret = rollouts
    .specs()
    .some((spec) => spec.resource === resource && spec.content?.['secretFor'] !== undefined);
  if (wasSecret && data.secretFor === undefined && params['isPlain'] !== true)
    throw new Error(`${resource} was a secret before: give -secret, or -secret=false`);
  return data;
}
