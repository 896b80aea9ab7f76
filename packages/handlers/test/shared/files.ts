import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative } from 'node:path';
import { brotliCompressSync } from 'node:zlib';
import type { runJob } from '@tserf/agent/plugin';
import type { TestHandler } from '@tserf/agent/testing';
import type { RpcClient } from '@tserf/command';
import type { RolloutKind } from '@tserf/rollout';
import { FileSet } from '@tserf/rollout/commands';
import { afterAll, onTestFinished } from 'vitest';
import { upload } from '../../../rollout/src/commands/upload.js';
import { StoreJobs } from '../../../rollout/src/content/store-jobs.js';
import { StoredFiles } from '../../../rollout/src/content/stored-files.js';
import { brotliOptions } from '../../../rollout/src/manifest/batches.js';
import { ChunkStore } from '../../../rollout/src/store/chunk-store.js';
import * as jobs from '../../../rollout/src/store/jobs.js';

/**
 * A RAM-backed directory if one is available, because these tests replace and sync thousands of
 * files, which is slow on a busy disk.
 */
const fastTmpDir = existsSync('/dev/shm') ? '/dev/shm' : tmpdir();

export const limits = { maxEntries: 100, maxBytes: 10 * 1_024 ** 2 };

const noProgress = { show() {}, clear() {} };

/** File contents, keyed by relative path. */
export type Texts = Readonly<Record<string, string | Uint8Array>>;

export function fileSetOf(texts: Texts): FileSet {
  const files = Object.entries(texts).map(([path, text]) => [path, Buffer.from(text)] as const);
  return FileSet.of(new Map(files), limits);
}

/** Writes files with mode 644, and a link for each value of the form `→ TARGET`. */
export function writeTree(dir: string, texts: Readonly<Record<string, string>>): void {
  for (const [name, text] of Object.entries(texts)) {
    const path = join(dir, name);
    mkdirSync(dirname(path), { recursive: true });
    if (text.startsWith('→ ')) symlinkSync(text.slice(2), path);
    else {
      writeFileSync(path, text);
      chmodSync(path, 0o644);
    }
  }
}

/** Creates a directory that is deleted when the test finishes. */
export function testDir(): string {
  const dir = realpathSync(mkdtempSync(join(fastTmpDir, 'tserf-test-')));
  onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

/** Reads the files under a directory, with links shown as `→ TARGET`. */
export function readTree(dir: string): Record<string, string> {
  const tree: Record<string, string> = {};
  for (const entry of readdirSync(dir, { recursive: true, withFileTypes: true })) {
    const path = join(entry.parentPath, entry.name);
    if (entry.isFile()) tree[relative(dir, path)] = readFileSync(path, 'utf8');
    if (entry.isSymbolicLink()) tree[relative(dir, path)] = `→ ${readlinkSync(path)}`;
  }
  return tree;
}

/**
 * Runs a function as a user that is subject to file permissions. If the tests run as root, it uses
 * `nobody` and makes it the owner of these directories.
 */
export async function unprivileged(dirs: readonly string[], run: () => Promise<void>) {
  if (process.geteuid?.() !== 0) return run();
  execFileSync('chown', ['-R', '65534', ...dirs]);
  process.seteuid?.(65_534);
  await run().finally(() => process.seteuid?.(0));
}

/** Uploads files to a plugin, and resolves to their manifest. */
export async function uploadTo(
  handler: Pick<TestHandler, 'call'>,
  kind: RolloutKind,
  texts: Texts,
): Promise<string> {
  const files = fileSetOf(texts);
  await upload(handler as unknown as RpcClient, kind, files, noProgress);
  return files.manifest;
}

/**
 * A real content store, shared by all tests in a file. Its jobs run in this thread, and it never
 * deletes anything.
 */
export async function testStore() {
  const dir = mkdtempSync(join(fastTmpDir, 'tserf-store-'));
  afterAll(() => rmSync(dir, { recursive: true }));
  const byName = new Map(Object.entries(jobs));
  const run = async (_module: URL, name: string, input: never) => byName.get(name)?.(input);
  const storeJobs = await StoreJobs.open({
    dir,
    limits: () => limits,
    signal: new AbortController().signal,
    run: run as unknown as typeof runJob,
  });
  return {
    dir,
    files: (manifest: string) => new StoredFiles(manifest, storeJobs, async () => {}),
    prune: async () => {},
    /** Adds files to the store and returns their manifest. */
    add(given: Texts | FileSet): string {
      const files = given instanceof FileSet ? given : fileSetOf(given);
      const store = ChunkStore.at(dir);
      for (const chunk of files.chunks)
        if (!store.has(chunk.sha256))
          store.add([chunk], brotliCompressSync(files.read(chunk.sha256), brotliOptions));
      return files.manifest;
    },
  };
}
