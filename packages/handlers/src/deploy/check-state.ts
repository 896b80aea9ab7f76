// The deploy plugin's part of the state check in `tserf config check`.

import type { StateCheckContext } from '@tserf/agent/experimental';
import { shellWord } from '@tserf/agent/plugin';
import { manifestOf, type Spec, type StoredRollouts } from '@tserf/rollout';
import { openAppFiles } from './create-app.js';
import { manifestLimits, readSecrets } from './secrets/manifest.js';
import { appOf, grantResourceOf, secretsResourceOf } from './secrets/names.js';
import { secretsContentSchema } from './secrets/protocol.js';
import { storedSecretsFormat } from './secrets/stored-secrets.js';

/** The app that `tserf setup -self-managed` creates. Its hooks run the check of the new version. */
const ownApp = 'tserf';

export async function checkState(
  context: StateCheckContext<{ readonly apps: object }>,
  stored: StoredRollouts,
): Promise<void> {
  for (const app of Object.keys(context.options.apps)) {
    await openAppFiles(context, app);
    // A node that got a value through a grant cannot decrypt it again by itself.
    await context.stateFile(`secrets-${app}.json`, storedSecretsFormat, { mayBeOnlyCopy: true });
  }
  for (const spec of stored.specs) await checkEarlierSecrets(spec, stored);
  if (process.env['DEPLOY_APP'] === ownApp && stored.isAppliedByOldAgent(ownApp))
    context.refuse(
      'this version cannot talk to the agents that run this deploy, so it would be cut off from them. Upgrade all nodes with "tserf setup" or the package instead',
    );
}

export function repeatCommand(spec: Spec, targets: readonly string[]): string | undefined {
  const app = appOf(spec.resource);
  // Nodes keep what they have been granted, and the next grant replaces this one.
  if (spec.resource === grantResourceOf(app)) return undefined;
  if (spec.type !== 'update' && spec.type !== 'rollback') return `tserf deploy ${spec.type} ${app}`;
  if (spec.resource === secretsResourceOf(app)) {
    const { set = {}, unset = [] } = secretsContentSchema.safeParse(spec.content).data ?? {};
    // Only a secret that exists can be unset.
    const [removed] = unset;
    return removed === undefined
      ? `tserf secret set ${app} ${Object.keys(set).join(' ')}`
      : `echo x | tserf secret set -no-restart ${app} ${removed} && tserf secret unset -no-restart ${app} ${removed}`;
  }
  const source = manifestOf(spec) === undefined ? [] : ['SOURCE'];
  return ['tserf deploy', app, shellWord(spec.version), ...source, ...targets].join(' ');
}

/** Each value keeps the signature of the command that set it, whoever has changed the others since. */
async function checkEarlierSecrets(spec: Spec, stored: StoredRollouts): Promise<void> {
  const app = appOf(spec.resource);
  if (spec.type !== 'update' || spec.resource !== secretsResourceOf(app)) return;
  const manifest = manifestOf(spec);
  const entries = manifest === undefined ? undefined : stored.readFiles(manifest, manifestLimits);
  const files = entries?.filter((entry) => entry.type === 'file') ?? [];
  for (const { name, origin } of readSecrets(spec, files))
    if (origin.id !== spec.id)
      await stored.requireLasting(
        origin,
        `the secret ${name} of ${app}`,
        `tserf secret set ${app} ${name}`,
      );
}
