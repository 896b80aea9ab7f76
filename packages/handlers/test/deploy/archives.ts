import { crc32 } from 'node:zlib';
import type { Entry, FileSet } from '@tserf/rollout/commands';
import { Header, type HeaderData } from 'tar';
import {
  type ArchiveOptions,
  readArchive,
} from '../../src/deploy/commands/archive/read-archive.js';
import { limits } from '../shared/files.js';

/** Reads an archive. `texts` contains its files, and its links as `→ TARGET`. */
export async function contentsOf(path: string, given: Partial<ArchiveOptions> = {}) {
  const options = { name: 'app', keepsTopDir: false, limits, onProgress() {}, ...given };
  const { files, strippedDir } = await readArchive(path, options);
  const texts = textsOf(files);
  files.close();
  return { texts, strippedDir, manifest: files.manifest, ...files.contents };
}

function textsOf(files: FileSet): Record<string, string> {
  const textOf = (entry: Entry) => {
    if (entry.type === 'link') return `→ ${entry.target}`;
    if (entry.type === 'directory') return '';
    return `${Buffer.concat(entry.sha256.map((hash) => files.read(hash)))}`;
  };
  const entries = files.contents.entries.filter(({ type }) => type !== 'directory');
  return Object.fromEntries(entries.map((entry) => [entry.path, textOf(entry)]));
}

/** Builds an archive with entries that tar would refuse to pack. */
export function craftTar(...entries: (HeaderData & { readonly text?: string })[]): Buffer {
  const blocks = entries.flatMap(({ text = '', ...entry }) => {
    const size = Buffer.byteLength(text);
    const block = Buffer.alloc(512 * (1 + Math.ceil(size / 512)));
    new Header({ type: 'File', mode: 0o644, size, ...entry }).encode(block);
    block.write(text, 512);
    return block;
  });
  return Buffer.concat([...blocks, Buffer.alloc(1_024)]);
}

/** Builds an uncompressed zip file without Unix modes, as Windows tools write it. */
export function craftZip(texts: Readonly<Record<string, string>>): Buffer {
  const local: Buffer[] = [];
  const list: Buffer[] = [];
  for (const [path, text] of Object.entries(texts)) {
    const name = Buffer.from(path);
    const content = Buffer.from(text);
    const common = Buffer.alloc(26);
    common.writeUInt32LE(crc32(content), 10);
    common.writeUInt32LE(content.length, 14);
    common.writeUInt32LE(content.length, 18);
    common.writeUInt16LE(name.length, 22);
    const position = Buffer.alloc(14);
    position.writeUInt32LE(Buffer.concat(local).length, 10);
    local.push(Buffer.from('504b0304', 'hex'), common, name, content);
    list.push(Buffer.from('504b01021400', 'hex'), common, position, name);
  }
  const end = Buffer.alloc(22);
  end.write('504b0506', 'hex');
  end.writeUInt16LE(Object.keys(texts).length, 8);
  end.writeUInt16LE(Object.keys(texts).length, 10);
  end.writeUInt32LE(Buffer.concat(list).length, 12);
  end.writeUInt32LE(Buffer.concat(local).length, 16);
  return Buffer.concat([...local, ...list, end]);
}
