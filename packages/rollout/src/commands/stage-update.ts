import { CommandError, type FlagTable } from '@tserf/command';
import { progressBar } from '@tserf/command/terminal';
import { ManifestError } from '../manifest/manifest.js';
import type { Content } from '../protocol/kind.js';
import type { RolloutCommandDefinition, Update, UpdateContext } from './definition.js';
import type { Submitter } from './submit.js';

const updateKeys: readonly string[] = [
  'version',
  'content',
  'files',
  'ignoresCache',
  'params',
  'signedContent',
] satisfies (keyof Update)[];

const noFiles = { maxEntries: 0, maxBytes: 0, hint: 'the plugin accepts no files' };

/** Builds the update with the definition's `update` callback, and stages it on the agent. */
export async function stageUpdate(
  definition: RolloutCommandDefinition<FlagTable, Content>,
  context: UpdateContext<FlagTable>,
  submitter: Submitter,
): ReturnType<Submitter['stage']> {
  const { client, kind, resource } = submitter.options;
  const { args, flags, io } = context;
  const session = {
    client,
    resource,
    signedAction: submitter.signedAction,
    limits: (await client.call(kind.protocol.requests.limits, {})) ?? noFiles,
    progress: progressBar(io.stderr),
  };
  let update: Update | undefined;
  try {
    update = (await definition.update?.(context, session)) ?? {};
    session.progress.clear();
    rejectUnknownKeys(update);
    const version = update.version ?? args[1] ?? '';
    return await submitter.stage(update, { version, to: flags.to });
  } catch (error) {
    session.progress.clear();
    throw error instanceof ManifestError ? new CommandError(error.message) : error;
  } finally {
    update?.files?.close();
  }
}

/**
 * Rejects unknown fields. In untyped code, fields placed outside `content` would otherwise be
 * silently dropped, and an empty version would be rolled out.
 */
function rejectUnknownKeys(update: Update): void {
  const unknown = Object.keys(update).find((key) => !updateKeys.includes(key));
  if (unknown !== undefined)
    throw new TypeError(
      `update returned the unknown key '${unknown}' (to set content, return { content: { ${unknown} } })`,
    );
}
