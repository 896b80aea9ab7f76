import { CommandError } from '@tserf/command';
import { didYouMean } from '@tserf/command/experimental';
import { type FileEntry, FileSet, sha256Of } from '@tserf/rollout/commands';
import { readVersionSpec } from '@tserf/rollout/protocol';
import { manifestLimits, namesIn, originPath, valuePath } from '../../secrets/manifest.js';
import { secretsLimit } from '../../secrets/names.js';
import type { Base } from '../../secrets/protocol.js';

/** The room in a signed spec for the names that it sets, and what each takes beside its name. */
const namesLimitBytes = 20_000;
const digestBytes = 46;

/** The names that a command changes. */
export interface ChangedNames {
  readonly app: string;
  readonly set: readonly string[];
  readonly unset: readonly string[];
}

/**
 * Returns the names of the secrets that carry over.
 *
 * @throws {CommandError} If a name to unset does not exist, or there would be too many secrets.
 */
export function keptNames({ files }: Base, { app, set, unset }: ChangedNames): string[] {
  const known = namesIn(files);
  const unknown = unset.find((name) => !known.includes(name));
  if (unknown !== undefined)
    throw new CommandError(`${app} has no secret ${unknown}${didYouMean(unknown, known)}`);
  const kept = known.filter((name) => !set.includes(name) && !unset.includes(name));
  if (kept.length + set.length > secretsLimit)
    throw new CommandError(`an app can have at most ${secretsLimit} secrets`);
  if (set.reduce((sum, name) => sum + name.length + digestBytes, 0) > namesLimitBytes)
    throw new CommandError('the names are too long to be signed at once: split the file in two');
  return kept;
}

/**
 * Combines newly encrypted values with the files that carry over. Those are already in the agent's
 * store, so their hashes are enough. Returns undefined if no secret is left.
 *
 * @throws {CommandError} If the base's files are not those that its spec names.
 */
export function nextManifest(
  base: Base,
  kept: readonly string[],
  encrypted: ReadonlyMap<string, Uint8Array>,
): FileSet | undefined {
  const chunks = new Map<string, Uint8Array>();
  const read = (sha256: string) => {
    const bytes = chunks.get(sha256);
    if (bytes !== undefined) return bytes;
    throw new CommandError('the agent has lost the current secrets: repeat the command');
  };
  const fileSetOf = (entries: readonly FileEntry[]) =>
    entries.length === 0 ? undefined : new FileSet(entries, { read }, manifestLimits);
  const add = (path: string, bytes: Uint8Array) => {
    const sha256 = sha256Of(bytes);
    chunks.set(sha256, bytes);
    return entryOf({ path, size: bytes.length, sha256: [sha256] });
  };

  const old = base.files.map(entryOf);
  const signed = base.spec && readVersionSpec({ spec: base.spec })?.content['manifest'];
  if (signed !== fileSetOf(old)?.manifest)
    throw new CommandError(
      'the agent reported secrets that were not signed: do not trust this agent',
    );

  const find = (path: string) => old.find((entry) => entry.path === path);
  const entries = [
    ...kept.flatMap((name) => find(valuePath(name)) ?? []),
    ...kept
      .map(originPath)
      .map((path) => find(path) ?? add(path, Buffer.from(JSON.stringify(base.spec)))),
    ...[...encrypted].map(([name, bytes]) => add(valuePath(name), bytes)),
  ];
  return fileSetOf(entries);
}

function entryOf({ path, size, sha256 }: Base['files'][number]): FileEntry {
  return { path, type: 'file', mode: 0o600, size, sha256 };
}
