import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { errorCode, errorText } from '@tserf/agent/plugin';
import type { ReadEntry } from 'tar';
import { Parser } from 'tar/parse';
import type { ArchiveEntries } from './archive-entries.js';
import type { Spool } from './spool.js';

/** The parser can decompress too, but in pieces of 16 KiB, which is slower. */
const blockBytes = 512 * 1_024;

/** Where the readers of archives put what they find. */
export interface ArchiveOutput {
  readonly entries: ArchiveEntries;
  readonly spool: Spool;
  onProgress(fraction: number): void;
}

/** @throws {Error} If the archive is damaged or truncated, or has a special file. */
export async function readTar(
  path: string,
  { isGzip, ...output }: ArchiveOutput & { readonly isGzip: boolean },
): Promise<void> {
  const { size } = await stat(path);
  const file = createReadStream(path, { highWaterMark: blockBytes });
  const parser = new Parser({ strict: true, brotli: false, zstd: false });
  let last: string | undefined;
  let isFirst = true;
  let isOver = false;
  const damaged = (reason: string) =>
    new Error(`the archive is damaged${last === undefined ? '' : ` at ${last}`} (${reason})`);
  const onEntry = (entry: ReadEntry) => {
    last = entry.path;
    readEntry(entry, output);
  };
  parser.on('entry', onEntry).on('ignoredEntry', onEntry);
  parser.on('error', ({ message }) => {
    throw damaged(message);
  });
  parser.on('eof', () => {
    isOver = true;
  });
  const parse = (block: Buffer) => {
    output.onProgress(file.bytesRead / size);
    // The parser would decompress it once more, and keep all bytes after the end in memory.
    if (isFirst && block[0] === 0x1f) throw damaged('it is compressed twice');
    if (!isOver) parser.write(block);
    isFirst = false;
  };
  const sink = new Writable({
    write(block, _encoding, done) {
      try {
        parse(block);
        done();
      } catch (error) {
        done(error as Error);
      }
    },
  });
  const decompression = isGzip ? [createGunzip({ chunkSize: blockBytes })] : [];
  await pipeline([file, ...decompression, sink]).catch((error) => {
    throw errorCode(error)?.startsWith('Z_') ? damaged(errorText(error)) : error;
  });
  parser.end();
  // An archive that was cut between two entries is valid up to there.
  if (!isOver) throw damaged('it ends too early');
}

function readEntry(entry: ReadEntry, { entries, spool }: ArchiveOutput): void {
  const { path, type, size, mode = 0o644, linkpath = '' } = entry;
  entries.reserve(path, size);
  // The parser returns other content for sparse files, without an error. The format `pax` shows them only by their path.
  if (type === 'SparseFile' || /(^|\/)GNUSparseFile\.\d+\//.test(path))
    throw new Error(
      `${path} is a sparse file: deploy the directory, or pack it without --sparse (on macOS, with --no-read-sparse)`,
    );
  if (entry.ignore) return;
  if (type === 'File' || type === 'OldFile' || type === 'ContiguousFile') {
    entry.on('end', () => entries.addFile(path, mode, spool.endFile()));
    entry.on('data', (bytes) => spool.write(bytes));
  } else if (type === 'Directory' || type === 'GNUDumpDir') entries.addDirectory(path, mode);
  else if (type === 'SymbolicLink') entries.addLink(path, linkpath);
  else if (type === 'Link') entries.addHardLink(path, linkpath);
  else throw new Error(`${path} is not a file, directory or link (${type})`);
  entry.resume();
}
