import { createHash, type Hash, randomUUID } from 'node:crypto';
import { open } from 'node:fs/promises';
import { errorText, shellWord } from '@tserf/agent/plugin';
import type { RpcClient } from '@tserf/command';
import {
  askPlugin,
  CommandError,
  commandTable,
  defineAgentCommand,
  defineCommandGroup,
  text,
} from '@tserf/command';
import { deployKind, specFlags, specOf, rolloutCommands, startRollout } from '@tserf/rollout';
import type { DeployCommand } from '../index.js';

const start = defineAgentCommand({
  usage: 'deploy [options] app version',
  description: [
    'Installs a release of an app on the nodes whose deploy plugin offers it, a batch at a time. If a node fails, all nodes return to the release that they had. Nodes that are away, or join later, get the release by themselves. The agent coordinates the deploy, which continues when this command exits. Exits with 0 when all nodes run the release.',
    'A release that the nodes have kept, and one in a container, needs no -artifact.',
  ],
  flags: {
    artifact: text('FILE', 'The release: a .tar.gz file, or its http or https address.'),
    checksum: text(
      'sha256:HEX',
      'The SHA-256 that the artifact must have, or the digest of the image.',
    ),
    ...specFlags,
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
  async run(context, client) {
    const { artifact, checksum = '' } = context.flags;
    const [resource = '', version = ''] = context.args;
    return startRollout(context, client, deployKind, {
      resource,
      async request(isSigned) {
        const from = await source(client, artifact, { sha256: hashIn(checksum), isSigned });
        if (isSigned && artifact !== undefined && from.sha256 === undefined)
          throw new CommandError('to sign an artifact at an address, give its -checksum');
        const spec = {
          ...specOf(context.flags, resource),
          version,
          ...from,
        } satisfies DeployCommand;
        return { command: spec, content: ({ file }) => knownContent(file, from.sha256) };
      },
    });
  },
});

/** A release without a `file` is an image. Its digest is signed only if the user has given it. */
function knownContent(file: unknown, sha256: string | undefined) {
  if (file === undefined) return sha256 === undefined ? {} : { digest: `sha256:${sha256}` };
  return sha256 === undefined ? undefined : { file: { ...file, sha256 } };
}

const hashIn = (checksum: string) =>
  /^(?:sha256:)?([0-9a-f]{64})$/i.exec(checksum)?.[1]?.toLowerCase();

async function source(
  client: RpcClient,
  artifact: string | undefined,
  { sha256, isSigned }: { readonly sha256: string | undefined; readonly isSigned: boolean },
) {
  if (artifact === undefined) return { sha256 };
  if (/^https?:/.test(artifact)) return { artifact: { url: artifact }, sha256 };
  // The agent hashes the file, too, but a signer must not rely on that.
  const hash = isSigned && sha256 === undefined ? createHash('sha256') : undefined;
  const name = await upload(client, artifact, hash);
  return { artifact: { upload: name }, sha256: sha256 ?? hash?.digest('hex') };
}

const partBytes = 1_000_000;

/** Sends a file to the agent, which may run on another machine. Resolves to the name under which the agent has it. */
async function upload(client: RpcClient, path: string, hash: Hash | undefined): Promise<string> {
  const file = await open(path).catch((error) => {
    throw new CommandError(`cannot read the artifact: ${errorText(error)}`);
  });
  try {
    if (!(await file.stat()).isFile())
      throw new CommandError(
        `${path} is not a file (pack it: tar -czf release.tar.gz -C ${shellWord(path)} .)`,
      );
    const name = randomUUID();
    const part = new Uint8Array(partBytes);
    // The last part is shorter, and may be empty.
    for (let offset = 0, bytesRead = partBytes; bytesRead === partBytes; offset += partBytes) {
      ({ bytesRead } = await file.read(part, 0, partBytes, offset));
      const bytes = part.subarray(0, bytesRead);
      const request: DeployCommand = { type: 'upload', name, offset };
      const stored = askPlugin(client, deployKind.plugin, request, null, bytes);
      hash?.update(bytes);
      await stored;
    }
    return name;
  } finally {
    await file.close();
  }
}

/** Any word that is not one of these commands is the name of an app. */
export const command = defineCommandGroup({
  name: 'deploy',
  otherwise: start,
  description: [],
  commands: commandTable(rolloutCommands(deployKind)),
});
