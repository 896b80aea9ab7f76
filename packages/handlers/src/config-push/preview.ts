import { isUtf8 } from 'node:buffer';
import { realpath, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { FileOnDisk } from '@tserf/agent/experimental';
import { runJob } from '@tserf/agent/plugin';
import { type Preview, sha256Of } from '@tserf/rollout';
import type { diffLines } from './diff-lines.js';
import type { FileWrite, ManagedFiles } from './managed-files.js';

type PreviewChange = Preview['changes'][number];

const diffModule = new URL('./diff-lines.js', import.meta.url);

/** Maximum number of diffs in a dry run. */
const diffsLimit = 100;

/** Computes how the files on this node would change. */
export async function previewChanges(
  files: ManagedFiles,
  writes: readonly FileWrite[],
  signal: AbortSignal,
): Promise<PreviewChange[]> {
  const changes: PreviewChange[] = [];
  for (const write of writes) {
    const { path, content, mode, owner } = write;
    const old = await files.read(path);
    const isSameContent = old?.content.equals(content) ?? false;
    const attributes = [
      ...(mode !== undefined && mode !== old?.mode ? [`mode ${mode.toString(8)}`] : []),
      ...(owner !== undefined ? [`owner ${owner}`] : []),
    ];
    // Reporting that a secret is unchanged would let the sender confirm a guess at its content.
    const isHidden = write.isSecret || (old !== undefined && !(await isPublic(files, path, old)));
    if (isSameContent && !isHidden && attributes.length === 0) continue;
    const type = old === undefined ? 'added' : 'changed';
    const before = old?.content ?? Buffer.alloc(0);
    const reason = isHidden ? hiddenReason(write) : binaryReason(before, content);
    const hasDiff = reason === undefined && !isSameContent && changes.length < diffsLimit;
    const texts = hasDiff && { before: `${before}`, after: `${Buffer.from(content)}` };
    const diff = texts
      ? await runJob<typeof diffLines>(diffModule, 'diffLines', texts, { signal })
      : '';
    const notes = [reason ?? [], diff === undefined ? 'too many changed lines to show' : []];
    changes.push({ path, type, diff, note: [...notes, attributes].flat().join(', ') || undefined });
  }
  for (const path of files.removals(writes))
    if ((await files.read(path)) !== undefined) changes.push({ path, type: 'removed' });
  return changes;
}

/**
 * Permission to write a file does not imply permission to read it, so a diff is shown only if the
 * file is world-readable or its content was pushed.
 */
async function isPublic(files: ManagedFiles, path: string, { content, mode }: FileOnDisk) {
  const pushed = files.state.applied?.files[path];
  if (pushed?.isSecret) return false;
  if (pushed?.sha256 === sha256Of(content)) return true;
  return (mode & 0o004) !== 0 && isReachable(files, path);
}

/**
 * Whether every directory above a file, up to the `root` option, is world-searchable. Keys are
 * often protected only by their directory.
 */
async function isReachable(files: ManagedFiles, path: string): Promise<boolean> {
  const root = await realpath(files.locate('/'));
  let place = await realpath(files.locate(path));
  while (dirname(place) !== root && dirname(place) !== place) {
    place = dirname(place);
    if (((await stat(place)).mode & 0o001) === 0) return false;
  }
  return true;
}

function hiddenReason({ isSecret }: FileWrite): string {
  return isSecret ? 'secret' : 'not compared, because the existing file may be a secret';
}

function binaryReason(...contents: readonly Uint8Array[]): string | undefined {
  return contents.every((each) => isUtf8(each) && !each.includes(0)) ? undefined : 'binary';
}
