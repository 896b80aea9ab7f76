import { posix } from 'node:path';
import { errorCode, shortList } from '@tserf/agent/experimental';
import { shellWord } from '@tserf/agent/plugin';
import { CommandError, type RpcClient } from '@tserf/command';
import type { VersionSpec } from '@tserf/rollout';
import { askNodeStatuses, manifestMode } from '@tserf/rollout/commands';
import { parseDestination } from '../destination.js';
import { newMode } from '../modes.js';
import { kind, type ModesSurvey, type PushedModes, protocol } from '../protocol.js';
import type { LocalFile } from './read-files.js';

type Push = Pick<VersionSpec, 'resource' | 'to'>;

/**
 * Chooses the modes for a push that sets none, by path, with notes for the operator.
 *
 * @throws {CommandError} If the last push may have been private, and nobody can tell.
 */
export async function chooseModes(client: RpcClient, push: Push, files: readonly LocalFile[]) {
  const survey = await askSurvey(client, push);
  const { last, hasOlderNodes } = survey;
  if (last !== null && last.files === undefined && !hasOlderNodes)
    throw new CommandError(
      `no live node knows the mode that the last push has given to ${push.resource}, and new nodes must get the same (pass -mode; or run "tserf push forget ${shellWord(push.resource)}", so that this counts as its first push)`,
    );
  const { dir } = parseDestination(push.resource);
  const chosen = files.map(({ path, sourceMode }) => ({
    path,
    ...newMode(sourceMode, earlierMode(last, posix.relative(dir, path))),
  }));
  const limited = chosen
    .filter(({ notice }) => notice === 'like-source')
    .map(({ path, mode }) => `${path} (${mode.toString(8)})`);
  const wider = chosen.flatMap(({ path, notice }) => (notice === 'wider-than-source' ? path : []));
  const notes = [
    limited.length > 0 &&
      `Note: as private as the source: ${shortList(limited, 5)}. If a service of another user must read it, pass -mode or -owner.`,
    limited.length > 0 &&
      hasOlderNodes &&
      'Warning: on nodes with an older tserf, a file that already exists keeps its mode. To change it there too, pass -mode.',
    wider.length > 0 &&
      `Note: more readable than the source, because only the first push of a path limits its mode: ${shortList(wider, 5)}. To change that, pass -mode.`,
  ].filter((note) => note !== false);
  return { modes: new Map(chosen.map(({ path, mode }) => [path, mode])), notes };
}

async function askSurvey(client: RpcClient, push: Push): Promise<ModesSurvey> {
  try {
    return await client.call(protocol.requests.pushedModes, push);
  } catch (error) {
    if (errorCode(error) !== 'INCOMPATIBLE') throw error;
    // An older agent can only tell whether there has been a push.
    const nodes = await askNodeStatuses(client, kind, push.resource);
    const wasPushed = nodes.some(({ desired }) => desired !== undefined);
    return { last: wasPushed ? { atMs: 0 } : null, hasOlderNodes: true };
  }
}

/** The agent is not trusted, so it can choose no mode that a manifest doesn't allow. */
function earlierMode(last: PushedModes, name: string): number | 'usual' | undefined {
  if (last === null) return undefined;
  // Older nodes can't be asked, and their version has pushed everything with the usual mode.
  if (last.files === undefined) return 'usual';
  const mode = last.files.find((file) => file.name === name)?.mode;
  return mode === undefined ? undefined : manifestMode('file', mode);
}
