import { isUtf8 } from 'node:buffer';
import { constants } from 'node:fs';
import { open } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { crc32 } from 'node:zlib';
import { errorText } from '@tserf/agent/experimental';
import { TserfError } from '@tserf/agent/plugin';
import {
  type Entry,
  fromRandomAccessReaderPromise,
  getFileNameLowLevel,
  type ZipFile,
} from 'yauzl';
import type { ArchiveOutput } from './read-tar.js';
import { ZipReader } from './zip-reader.js';

/**
 * The host systems whose entries carry Unix modes: Unix and OS X (APPNOTE.TXT, section 4.4.2.2).
 */
const unixSystems = [3, 19];

/** The first bytes of each entry in the central directory (APPNOTE.TXT, section 4.3.12). */
const listEntrySignature = '504b0102';

/** Longer than any link target that a manifest accepts. */
const linkLimitBytes = 4_096;

/** @throws {TserfError} If the archive is damaged or encrypted, or contains a special file. */
export async function readZip(path: string, output: ArchiveOutput): Promise<void> {
  const file = await open(path);
  try {
    await readEntries(new ZipReader(file), (await file.stat()).size, output);
  } finally {
    await file.close();
  }
}

async function readEntries(reader: ZipReader, sizeBytes: number, output: ArchiveOutput) {
  const options = { lazyEntries: true, decodeStrings: false, autoClose: false };
  const zip = await fromRandomAccessReaderPromise(reader, sizeBytes, options).catch((error) => {
    throw damaged(error);
  });
  for await (const entry of entriesOf(zip)) {
    await readEntry(zip, entry, output);
    output.onProgress(zip.entriesRead / zip.entryCount);
  }
  // Check for entries beyond the declared count, which would be dropped silently. The count has no
  // checksum and, without zip64, overflows at 65,536.
  if (reader.bytesAt(Number(zip.readEntryCursor), 4).toString('hex') === listEntrySignature)
    throw damaged('it has more entries than it declares');
}

async function* entriesOf(zip: ZipFile): AsyncGenerator<Entry> {
  try {
    yield* zip.eachEntry();
  } catch (error) {
    throw damaged(error);
  }
}

/**
 * The central directory has no checksum, so compare each name with its copy in the local header.
 */
async function checkName(zip: ZipFile, entry: Entry, name: string): Promise<void> {
  const { fileName } = await zip.readLocalFileHeaderPromise(entry).catch((error) => {
    throw damaged(error, name);
  });
  if (!fileName.equals(entry.fileNameRaw)) throw damaged('its headers disagree on the name', name);
}

async function readEntry(zip: ZipFile, entry: Entry, { entries, spool }: ArchiveOutput) {
  const name = nameOf(entry);
  const isUnix = unixSystems.includes(entry.versionMadeBy >> 8);
  const mode = isUnix ? entry.externalFileAttributes >>> 16 : 0;
  const type = mode & constants.S_IFMT;
  entries.reserve(name, entry.uncompressedSize);
  await checkName(zip, entry, name);
  if (name.endsWith('/') || type === constants.S_IFDIR) return entries.addDirectory(name, mode);
  if (entry.isEncrypted()) throw new TserfError('INVALID', `${name} is encrypted`);
  if (!entry.canDecodeFileData())
    throw new TserfError(
      'INVALID',
      `${name} is not compressed with Deflate: extract it, and deploy the directory`,
    );
  if (type === constants.S_IFLNK && entry.uncompressedSize <= linkLimitBytes)
    return entries.addLink(name, `${await buffer(contentOf(zip, entry, name))}`);
  if (type !== 0 && type !== constants.S_IFREG)
    throw new TserfError('INVALID', `${name} is not a file, directory or link`);
  for await (const part of contentOf(zip, entry, name)) spool.write(part);
  // Of an entry with no file type, believe only that it is executable. Python's `writestr` gives
  // such entries mode 600 by default, which is rarely what the archive's author intended.
  entries.addFile(name, type === 0 ? mode | 0o666 : mode, spool.endFile());
}

async function* contentOf(zip: ZipFile, entry: Entry, name: string): AsyncGenerator<Buffer> {
  let checksum = 0;
  try {
    for await (const part of await zip.openReadStreamPromise(entry)) {
      checksum = crc32(part, checksum);
      yield part;
    }
  } catch (error) {
    throw damaged(error, name);
  }
  if (checksum !== entry.crc32) throw damaged('wrong checksum', name);
}

/** The ID of the extra field in which Info-ZIP and 7-Zip repeat a name in UTF-8. */
const unicodePathField = 0x7075;

/**
 * Decodes an entry's name. macOS and Info-ZIP write UTF-8 without setting the UTF-8 flag, and
 * Windows PowerShell uses backslashes. Windows Explorer uses the computer's code page, and doesn't say
 * which that is.
 */
function nameOf({ fileNameRaw, generalPurposeBitFlag, extraFields }: Entry): string {
  const utf8Flag = isUtf8(fileNameRaw) ? 0x800 : 0;
  const name = getFileNameLowLevel(
    generalPurposeBitFlag | utf8Flag,
    fileNameRaw,
    extraFields,
    false,
  );
  if (utf8Flag !== 0 || extraFields.some(({ id }) => id === unicodePathField)) return name;
  throw new TserfError(
    'INVALID',
    `the name ${name.replace(/[^ -~]/g, '?')} is not in UTF-8: deploy the directory, or pack it with tar or Compress-Archive`,
  );
}

function damaged(reason: unknown, name?: string): Error {
  const where = name === undefined ? '' : ` at ${name}`;
  return new TserfError('DAMAGED', `the archive is damaged${where} (${errorText(reason)})`);
}
