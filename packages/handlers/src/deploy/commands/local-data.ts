// Finds the data of a developer's machine in a release. Its name alone doesn't give it away, because a
// tracked schema.sql belongs to the app. That Git ignores it does.

import type { FileEntry, FileSet } from '@tserf/rollout/commands';
import { askGit, type GitVerdict } from './ignored-files.js';

interface Kind {
  readonly name: RegExp;
  readonly description: string;
  /** What the content must start with, if other files have such names too. */
  readonly magic?: string;
  /** Where a file of this kind is sent although it may be ignored. */
  readonly sentIf: readonly GitVerdict['type'][];
}

/** The first match applies. A build may copy or generate a database or settings, but no state. */
const kinds: readonly Kind[] = [
  { name: /\.tfstate(\.[\w.-]+)?$/, description: "Terraform's state", sentIf: [] },
  {
    name: /(^|[._-])(secrets?|credentials)([._-][\w.-]+)?\.(ya?ml|json|toml|ini|properties|exs|py)$|\.tfvars(\.json)?$|^(kubeconfig|\.vault[_-]pass(word)?(\.txt)?)$/,
    description: 'a file of secrets',
    sentIf: ['build-output'],
  },
  {
    name: /(dump|backup).*\.sql$|\.(pg_?dump|dump|dmp|psql|rdb|aof|bson)$|^dump\.archive$/,
    description: 'a database dump',
    sentIf: ['build-output'],
  },
  { name: /\.sql$/, description: 'a database dump', sentIf: ['build-output', 'unknown'] },
  { name: /\.(sqlite3?|db)-wal$|\.sqlite3?$/, description: 'a database', sentIf: ['build-output'] },
  {
    name: /\.db3?$/,
    magic: 'SQLite format 3',
    description: 'a database',
    sentIf: ['build-output'],
  },
];

/** A compressed file, or an old copy, is of the same kind. */
const wrapper = /(\.(gz|bz2|xz|zst|lz4|zip|7z|tar|tgz|bak|backup|old|orig|\d[\dt_-]{0,31})|~)+$/;

/** An archive or an old copy may have only a word to say what it holds, as in db-dump.tar.gz. */
const packedDump: Kind = {
  name: /(^|[._-])(dump|backup|db|database)([._-][\d._t-]+)?$/,
  description: 'a database dump',
  sentIf: ['build-output'],
};

/** Dependencies and the caches of tools have files with such names, but none of the user's data. */
const toolDir = /(^|\/)(node_modules|vendor|site-packages|python3\.\d+|gems|\.mypy_cache|\.nx)\//;

/**
 * These are part of the app, even if a build has generated them. A directory named `migration` may also
 * be about moving servers, so a dump in it doesn't count.
 */
const schemaFile = /(^|\/)(migrat(e|ions?)\/(?!.*dump).*|schema|structure)\.sql$/i;

export interface LocalData {
  /** Says what each file is, in words that follow its path. */
  readonly found: ReadonlyMap<string, string>;
  /** Set if some files are sent without Git having been asked about them. */
  readonly warning: string | undefined;
}

/** @param dir The directory that the files were read from. */
export function findLocalData(files: FileSet, dir: string): LocalData {
  const suspects = new Map<string, Kind>();
  for (const entry of files.contents.entries) {
    const kind = entry.type === 'file' ? kindOf(entry, files) : undefined;
    if (kind !== undefined) suspects.set(entry.path, kind);
  }
  const verdicts = askGit(dir, [...suspects.keys()]);
  const found = new Map<string, string>();
  let warning: string | undefined;
  for (const [path, { description, sentIf }] of suspects) {
    const verdict = verdicts.get(path);
    if (verdict === undefined) continue;
    const git =
      verdict.type === 'unknown' ? `Git may ignore it (${verdict.reason})` : 'Git ignores it';
    if (!sentIf.includes(verdict.type)) found.set(path, `looks like ${description}, and ${git}`);
    else if (verdict.type === 'unknown')
      warning ??= `.sql files such as ${path} are sent, although Git may ignore them (${verdict.reason})`;
  }
  return { found, warning };
}

function kindOf({ path, size, sha256: [first] }: FileEntry, files: FileSet): Kind | undefined {
  if (size === 0 || first === undefined) return undefined;
  if (toolDir.test(path) || schemaFile.test(path)) return undefined;
  const name = path.slice(path.lastIndexOf('/') + 1).toLowerCase();
  const bare = name.replace(wrapper, '');
  const kind =
    kinds.find((each) => each.name.test(bare)) ??
    (bare !== name && packedDump.name.test(bare) ? packedDump : undefined);
  if (kind?.magic === undefined || wrapper.test(name)) return kind;
  const start = Buffer.from(files.read(first).subarray(0, kind.magic.length));
  return `${start}` === kind.magic ? kind : undefined;
}
