import { CommandError, printLine, showText } from '@tserf/command';
import type { RolloutCommandDefinition } from '@tserf/rollout/commands';
import type { Content } from '@tserf/rollout/protocol';
import { imageContentSchema } from '../app/release.js';
import { argumentsOf, type deployFlags, hashIn } from './arguments.js';
import { definitionContent } from './definition.js';
import { versionFromGit } from './git-version.js';
import { refuseProcfile } from './procfile.js';
import { directoryOf, readSource } from './read-source.js';
import { reviewFiles } from './review-files.js';

type Update = NonNullable<RolloutCommandDefinition<typeof deployFlags, Content>['update']>;

/** Reads and reviews what `tserf deploy APP` is to install. */
export const update: Update = async (
  { args, flags, io },
  { client, resource, limits, progress },
) => {
  const { version, source } = argumentsOf(args);
  const sha256 = hashIn(flags.checksum ?? '');
  const printNote = (note: string) => {
    progress.clear();
    printLine(io.stderr, showText(note));
  };
  if (source === undefined) {
    if (sha256 !== undefined) return { content: { digest: `sha256:${sha256}` } };
    return {
      params: { to: flags.to },
      signedContent: (offered) => signedImage(offered, printNote),
    };
  }
  const nameOf = version === undefined ? await versionFromGit(source) : () => version;
  const keepsTopDir = flags['keep-top-dir'];
  const files = await readSource(source, { sha256, keepsTopDir, limits, progress, printNote });
  try {
    const { refusal, warnings } = reviewFiles(files, await directoryOf(source));
    if (refusal !== undefined) throw new CommandError(refusal);
    await refuseProcfile(files, { client, app: resource, to: flags.to });
    for (const warning of warnings) printNote(`Warning: ${warning}`);
    return {
      version: nameOf(files),
      files,
      content: await definitionContent(files),
      ...(flags.reinstall && { ignoresCache: true, params: { mustBeNew: true } }),
    };
  } catch (error) {
    files.close();
    throw error;
  }
};

/**
 * Returns the content offered by the agent if it is safe to sign. That is the case only for an
 * image digest that the targets will verify against the tag. Any other content, such as the files
 * of a kept release, must already have been signed by an operator.
 */
function signedImage(offered: Content, printNote: (note: string) => void): Content | undefined {
  const image = imageContentSchema.safeParse(offered).data;
  if (image !== undefined) printNote(`Image ${image.digest}`);
  return image?.isFromTag ? image : undefined;
}
