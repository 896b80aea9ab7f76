import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { errorCode, errorText } from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import type { ReadEntry } from 'tar';
import { Parser } from 'tar/parse';
import type { ArchiveEntries } from './archive-entries.js';
import type { Spool } from './spool.js';

/**
 * The block size for decompression. The parser has built-in decompression, but it is slower because
 * it works in 16 KiB pieces.
 */
const blockBytes = 512 * 1_024;

/** The parser drops these pax fields, and would return a sparse file's packed form as its content. */
const sparseField = /^\d+ (GNU\.sparse\.\w+|SUN\.holesdata)=/m;

/** Receives the output of the archive readers. */
export interface ArchiveOutput {
  readonly entries: ArchiveEntries;
  readonly spool: Spool;
  onProgress(fraction: number): void;
}

/** @throws {TserfError} If the archive is damaged or truncated, or contains a special file. */
export async function readTar(
  path: string,
  { isGzip, ...output }: ArchiveOutput & { readonly isGzip: boolean },
): Promise<void> {
  const { size } = await stat(path);
  const file = createReadStream(path, { highWaterMark: blockBytes });
  const parser = new Parser({ strict: true, brotli: false, zstd: false });
  let last: string | undefined;
  /** The extended header that marks the next entry as sparse. */
  let sparseHeader: string | undefined;
  let isFirst = true;
  let hasEndMarker = false;
  const damaged = (reason: string) =>
    new TserfError(
      'DAMAGED',
      `the archive is damaged${last === undefined ? '' : ` at ${last}`} (${reason})`,
    );
  const onEntry = (entry: ReadEntry) => {
    last = entry.path;
    if (entry.type === 'SparseFile' || sparseHeader) throw sparseError(entry, sparseHeader);
    readEntry(entry, output);
  };
  parser.on('meta', (text) => {
    if (sparseField.test(text)) sparseHeader = text;
  });
  parser.on('entry', onEntry).on('ignoredEntry', onEntry);
  parser.on('error', ({ message }) => {
    throw damaged(message);
  });
  parser.on('eof', () => {
    hasEndMarker = true;
  });
  const parse = (block: Buffer) => {
    output.onProgress(file.bytesRead / size);
    // Guard against two behaviors of the parser: it would decompress a nested gzip stream, and it
    // would buffer everything after the end marker.
    if (isFirst && block[0] === 0x1f) throw damaged('it is compressed twice');
    if (!hasEndMarker) parser.write(block);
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
  // An archive truncated between two entries parses without errors, so require the end marker.
  if (!hasEndMarker) throw damaged('it is truncated');
}

function readEntry(entry: ReadEntry, { entries, spool }: ArchiveOutput): void {
  const { path, type, size, mode = 0o644, linkpath = '' } = entry;
  entries.reserve(path, size);
  if (type === 'TapeVolumeHeader' || type === 'SolarisACL') return;
  if (type === 'File' || type === 'OldFile' || type === 'ContiguousFile') {
    entry.on('end', () => entries.addFile(path, mode, spool.endFile()));
    entry.on('data', (bytes) => spool.write(bytes));
  } else if (type === 'Directory' || type === 'GNUDumpDir') entries.addDirectory(path, mode);
  else if (type === 'SymbolicLink') entries.addLink(path, linkpath);
  else if (type === 'Link') entries.addHardLink(path, linkpath);
  else throw new TserfError('INVALID', `${path} is not a file, directory or link (${type})`);
  entry.resume();
}

function sparseError({ path }: ReadEntry, header = ''): Error {
  const name = /^\d+ GNU\.sparse\.name=(.*)$/m.exec(header)?.[1] ?? path;
  return new TserfError(
    'INVALID',
    `${name} is a sparse file: repack the archive without --sparse (with the tar of macOS or BSD, add --format=gnutar), or deploy the directory`,
  );
}
