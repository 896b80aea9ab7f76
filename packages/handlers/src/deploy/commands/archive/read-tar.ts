import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { errorCode, errorText } from '@tserf/agent/plugin';
import type { ReadEntry } from 'tar';
import { Parser } from 'tar/parse';
import type { ArchiveEntries } from './archive-entries.js';
import { SparseFile } from './sparse-file.js';
import type { Spool } from './spool.js';

/**
 * The block size for decompression. The parser has built-in decompression, but it is slower because
 * it works in 16 KiB pieces.
 */
const blockBytes = 512 * 1_024;

/** Receives the output of the archive readers. */
export interface ArchiveOutput {
  readonly entries: ArchiveEntries;
  readonly spool: Spool;
  onProgress(fraction: number): void;
}

/** @throws {Error} If the archive is damaged or truncated, or contains a special file. */
export async function readTar(
  path: string,
  { isGzip, ...output }: ArchiveOutput & { readonly isGzip: boolean },
): Promise<void> {
  const { size } = await stat(path);
  const file = createReadStream(path, { highWaterMark: blockBytes });
  const parser = new Parser({ strict: true, brotli: false, zstd: false });
  let last: string | undefined;
  /** The extended header of the next entry. */
  let header = '';
  let isFirst = true;
  let hasEndMarker = false;
  const damaged = (reason: string) =>
    new Error(`the archive is damaged${last === undefined ? '' : ` at ${last}`} (${reason})`);
  const onEntry = (entry: ReadEntry) => {
    last = entry.path;
    const sparse = sparseFields(header);
    header = '';
    if (entry.type === 'SparseFile' || sparse.size > 0) readSparseFile(entry, sparse, output);
    else readEntry(entry, output);
  };
  parser.on('meta', (text) => {
    header = text;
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
  else throw new Error(`${path} is not a file, directory or link (${type})`);
  entry.resume();
}

/**
 * Extracts the sparse file fields from a pax header. The parser drops them, and would return a
 * sparse file's packed form as its content.
 */
function sparseFields(header: string): ReadonlyMap<string | undefined, string | undefined> {
  const fields = header.matchAll(/^\d+ GNU\.sparse\.(\w+)=(.*)$/gm);
  return new Map([...fields].map(([, key, value]) => [key, value]));
}

function readSparseFile(
  entry: ReadEntry,
  fields: ReturnType<typeof sparseFields>,
  { entries, spool }: ArchiveOutput,
): void {
  const name = fields.get('name');
  const size = fields.get('realsize') ?? '';
  if (name === undefined || fields.get('major') !== '1' || !/^\d{1,15}$/.test(size))
    throw new Error(
      `${name ?? entry.path} is a sparse file in an old format: pack it without --sparse, or with --format=pax`,
    );
  entries.reserve(name, Math.max(entry.size, Number(size)));
  const file = new SparseFile(name, Number(size), (bytes) => spool.write(bytes));
  entry.on('end', () => {
    file.end();
    entries.addFile(name, entry.mode ?? 0o644, spool.endFile());
  });
  entry.on('data', (bytes) => file.write(bytes));
}
