import { stat } from 'node:fs/promises';
import { errorText, shellPath } from '@tserf/agent/plugin';
import { CommandError, text } from '@tserf/command';
import { defineRolloutCommand } from '@tserf/rollout/commands';
import type { Content } from '@tserf/rollout/protocol';
import { kind } from '../protocol.js';

/** Any first word that is not a subcommand is the name of an app. */
export const command = defineRolloutCommand(kind, {
  description: [
    'Installs a release of an app on the nodes whose deploy plugin offers it, a batch at a time. It stops before it would take the last node that serves the app. If a node fails, all nodes return to the release that they had. Nodes that are away, or join later, get the release by themselves. The agent coordinates the deploy, which continues when this command exits. Exits with 0 when all live targets run the release.',
    'A release that the nodes have kept, and one in a container, needs no -artifact.',
  ],
  flags: {
    artifact: text('FILE', 'The release: a .tar.gz file, or its http or https URL.'),
    checksum: text(
      'sha256:HEX',
      'The SHA-256 that the artifact must have, or the digest of the image.',
    ),
  },
  examples: [
    [
      'tserf deploy shop 1.2.3 -artifact=shop.tar.gz -to role=web',
      'Deploy a file to the web servers.',
    ],
    ['tserf deploy shop 1.2.2', 'Return to a release that the nodes have kept.'],
  ],
  failure: 'Error deploying',
  check: ({ flags: { checksum } }) =>
    checksum !== undefined && hashIn(checksum) === undefined
      ? '-checksum must be sha256: and 64 hexadecimal digits'
      : undefined,
  exampleResource: 'shop',
  async update({ flags: { artifact, checksum = '' } }, { signedAction }) {
    const update = { sha256: hashIn(checksum), signedContent };
    if (artifact === undefined) return update;
    if (!/^https?:/.test(artifact)) return { ...update, file: await archiveAt(artifact) };
    if (signedAction !== undefined && update.sha256 === undefined)
      throw new CommandError('to sign an artifact at a URL, give its -checksum');
    return { ...update, params: { url: artifact } };
  },
});

/** A release without a `file` is an image. Its digest is signed only if the user has given it. */
function signedContent({ file }: Content, sha256: string | undefined): Content | undefined {
  if (file === undefined) return sha256 === undefined ? {} : { digest: `sha256:${sha256}` };
  return sha256 === undefined ? undefined : { file: { ...file, sha256 } };
}

function hashIn(checksum: string): string | undefined {
  return /^(?:sha256:)?([0-9a-f]{64})$/i.exec(checksum)?.[1]?.toLowerCase();
}

async function archiveAt(path: string): Promise<{ readonly path: string }> {
  const stats = await stat(path).catch((error) => {
    throw new CommandError(`cannot read the artifact: ${errorText(error)}`);
  });
  if (stats.isFile()) return { path };
  throw new CommandError(
    `${path} is not a file (pack it: tar -czf release.tar.gz -C ${shellPath(path)} .)`,
  );
}
