import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import { errorCode, errorText } from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import { type EntryData, Parser } from 'tar';
import type { ArchiveEntries } from './archive-entries.js';
import { RawHeaders, recordBytes } from './raw-headers.js';
import type { Spool } from './spool.js';

/** The block size for reading and decompression. Node.js's default of 16 KiB is slower. */
const blockBytes = 512 * 1_024;

const fileTypes: ReadonlySet<string> = new Set(['File', 'OldFile', 'ContiguousFile']);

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
  const parser = new Parser({ strict: true });
  let current: EntryData | undefined;
  const headers = new RawHeaders();
  let isFirst = true;
  let hasEnded = false;
  const damaged = (reason: string) =>
    new TserfError(
      'DAMAGED',
      `the archive is damaged${current === undefined ? '' : ` at ${current.path}`} (${reason})`,
    );
  const nextEvent = () => {
    try {
      return parser.next();
    } catch (error) {
      throw damaged(errorText(error));
    }
  };
  const parse = (block: Buffer) => {
    output.onProgress(file.bytesRead / size);
    if (isFirst && block[0] === 0x1f) throw damaged('it is compressed twice');
    isFirst = false;
    if (hasEnded && headers.rest.length >= recordBytes) return;
    parser.push(block);
    headers.push(block);
    for (let event = nextEvent(); event !== undefined; event = nextEvent()) {
      if (event.type === 'end') {
        hasEnded = true;
        headers.take(parser.offset, 0);
      } else if (event.type === 'entry') {
        current = event.entry;
        refuseSparse(current, headers.take(parser.offset, current.size));
        startEntry(current, output);
      } else if (current !== undefined && fileTypes.has(current.type)) {
        if (event.type === 'body') output.spool.write(event.data);
        else output.entries.addFile(current.path, current.mode ?? 0o644, output.spool.endFile());
      }
    }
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
  // The end is two empty records. The parser stops at the first, which may be a header that was wiped.
  const second = headers.rest.subarray(0, recordBytes);
  if (!hasEnded || second.length < recordBytes) throw damaged('it is truncated');
  if (second.some((byte) => byte !== 0)) throw damaged('a header is empty');
}

/** Adds any entry but a file, whose content is yet to come. */
function startEntry(entry: EntryData, { entries }: ArchiveOutput): void {
  const { path, type, size, mode = 0o644, linkpath = '' } = entry;
  entries.reserve(path, size);
  if (type === 'TapeVolumeHeader' || type === 'SolarisACL' || fileTypes.has(type)) return;
  if (type === 'Directory' || type === 'GNUDumpDir') entries.addDirectory(path, mode);
  else if (type === 'SymbolicLink') entries.addLink(path, linkpath);
  else if (type === 'Link') entries.addHardLink(path, linkpath);
  else throw new TserfError('INVALID', `${path} is not a file, directory or link (${type})`);
}

/** The parser would return a sparse file's packed form as its content. It knows only GNU's formats. */
function refuseSparse({ path, type, extended }: EntryData, headers: Buffer): void {
  if (type !== 'SparseFile' && !extended?.sparse && !headers.includes(' SUN.holesdata=')) return;
  const name = /\d+ GNU\.sparse\.name=(.*)$/m.exec(`${headers}`)?.[1] ?? path;
  throw new TserfError(
    'INVALID',
    `${name} is a sparse file: repack the archive without --sparse (with the tar of macOS or BSD, add --format=gnutar), or deploy the directory`,
  );
}
