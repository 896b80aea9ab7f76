import { access } from 'node:fs/promises';
import { join } from 'node:path';
import { reasonOf, withDiskTimeout } from '@tserf/agent/experimental';
import { shellWord, TserfError, z } from '@tserf/agent/plugin';
import { defineRolloutPlugin, type ProposedUpdate, type Rollouts, type Spec } from '@tserf/rollout';
import { parseCommand } from '@tserf/signing';
import { keptFilesOf } from '../shared/kept-files.js';
import { askForKeys } from '../shared/secrets/claims.js';
import { openRecipient } from '../shared/secrets/recipient.js';
import { accept } from './acceptance.js';
import { fileContentSchema, isOriginal, problemsOf, pushLimits } from './file-content.js';
import { FileResource } from './file-resource.js';
import { type Options, options } from './options.js';
import { adminAction, kind, protocol } from './protocol.js';
import { PushStates } from './push-states.js';
import { findPushedModes, ownPushedModes } from './pushed-modes.js';
import { checkTemplate } from './template.js';
import { TemplateMembers } from './template-members.js';
import { recordInitialFiles, trustFileAt } from './trust-file.js';
import { unlessRefused } from './unless-refused.js';

/**
 * Writes the files that `tserf push` sends, and re-renders templates when membership changes. A
 * node accepts only the paths listed in its `files` option, and a push is limited to 1,000 entries
 * and 16 MiB. Not available on Windows.
 *
 * @example
 * ```yaml
 * handlers:
 *   - use: "@tserf/handlers/config-push"
 *     with:
 *       files:
 *         - path: /etc/haproxy/haproxy.cfg
 *           validate: haproxy -c -f {}
 *           reload: tserf unit reload haproxy
 * ```
 */
export default defineRolloutPlugin({
  kind,
  protocol,
  // The plugin uses POSIX paths, and relies on modes and owners to protect secrets.
  platforms: ['!win32'],
  options,
  files: pushLimits,
  neededBy: ({ files }) => files.flatMap(({ service }) => service ?? []),
  checkState: async (context) => void (await PushStates.open(context)),
  repeatCommand,
  async setup(context, rollouts) {
    const { key, claim } = await openRecipient(context);
    await recordInitialFiles(context).catch((error) => context.log.warn(reasonOf(error)));
    const members = new TemplateMembers(context, rollouts.refresh);
    const states = await PushStates.open(context);
    const { files, specs } = rollouts;
    const isForgotten = (name: string) => rollouts.desired(name)?.type === 'forget';
    const kept = keptFilesOf(context);
    const host = { context, states, kept, members, key, files, specs, isForgotten };
    let checked = await checkedFiles(context.options);

    return {
      resource: (path) => new FileResource(path, host),
      resourceNames: () => checked,
      async reconfigure() {
        checked = await checkedFiles(context.options);
        rollouts.refresh();
      },
      // This writes the files that are missing, as after a restore.
      start: () => rollouts.refresh(),
      action: (path) => (trustFileAt(path, context) ? adminAction : undefined),
      async admit(update) {
        await rollouts.requireSpecs();
        if (isOriginal(update.content)) return requirePushed(update.resource, rollouts);
        const { isTemplate } = checkedSettings(update, rollouts);
        for (const { type, path, bytes } of (isTemplate && (await update.files?.read())) || [])
          if (type === 'file')
            await checkTemplate(path, bytes, context, targetsSchema.parse(update.params['to']));
      },
      onMembers: () => members.changed(),
      stop: () => members.stop(),
      requests: {
        key: async () => (await key()).publicKey,
        keys: (input) => askForKeys(context, protocol, input),
        pushedModes: (push) => findPushedModes(context, rollouts, push),
      },
      queries: {
        claim: ({ resource }) =>
          unlessRefused(() => accept(resource, context)) ? claim(context.options.root) : null,
        pushedModes: (push) => ownPushedModes(rollouts, push),
      },
    };
  },
});

/** The command's `-to`. */
const targetsSchema = z.record(z.string(), z.string()).catch({});

function repeatCommand(spec: Spec, targets: readonly string[]): string {
  const { resource, envelope } = spec;
  if ('content' in spec && isOriginal(spec.content))
    return ['tserf push rollback', shellWord(resource), spec.version, ...targets].join(' ');
  if (parseCommand(envelope.spec.command)?.action === adminAction)
    return 'tserf operators sign (add -revoked-keys for the file of revoked keys)';
  // Several files are named `DIR/{A,B}`, and pushed to their directory.
  const path = resource.replace(/\{.*\}$/, '');
  const flags = [`-path=${shellWord(path)}`, ...targets];
  return `tserf push SOURCE ${flags.join(' ')} (with the other flags that it was pushed with)`;
}

/**
 * Returns the configured files whose services are checked even before the first push. A service
 * whose file is missing may still be waiting for that push.
 */
async function checkedFiles({ files, root }: Options): Promise<string[]> {
  const found = files
    .filter(({ service, health }) => service !== undefined && health !== undefined)
    .map(({ path }) =>
      withDiskTimeout(join(root, path), () => access(join(root, path))).then(
        () => [path],
        () => [],
      ),
    );
  return (await Promise.all(found)).flat();
}

function requirePushed(resource: string, rollouts: Rollouts): void {
  if (!rollouts.specs().some((spec) => spec.resource === resource))
    throw new TserfError('NOT_FOUND', `${resource} has not been pushed, or was forgotten`);
}

/**
 * Validates an update and returns its settings.
 *
 * @throws {TserfError} If the update is invalid, or would accidentally replace a secret or a template
 *   with a plain file.
 */
function checkedSettings({ resource, content, params }: ProposedUpdate, rollouts: Rollouts) {
  const { data, error } = fileContentSchema.safeParse(content);
  if (error !== undefined) throw new TserfError('INVALID', problemsOf(error));
  const wasSecret = rollouts
    .specs()
    .some((spec) => spec.resource === resource && spec.content['secretFor'] !== undefined);
  const [newest] = rollouts
    .specs()
    .filter((spec) => spec.resource === resource)
    .toSorted((one, other) => other.atMs - one.atMs);
  if (newest?.content['isTemplate'] === true && params['omitsTemplate'] === true)
    throw new TserfError(
      'CONFLICT',
      `${resource} was previously a template: push it with -template or -template=false`,
    );
  if (wasSecret && data.secretFor === undefined && params['isPlain'] !== true)
    throw new TserfError(
      'CONFLICT',
      `${resource} was previously a secret: push it with -secret or -secret=false`,
    );
  return data;
}
