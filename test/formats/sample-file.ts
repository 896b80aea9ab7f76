// A directory tree as one file of JSON lines. Git would lose a tree's modes, modification times and
// empty directories, and tserf goes by all of them.
import { isUtf8 } from 'node:buffer';
import {
  chmodSync,
  lstatSync,
  lutimesSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';

/** What depends on the machine, such as the tree's own path or a node's address, by name. */
export type Places = Readonly<Record<string, string>>;

type Content =
  | { readonly type: 'directory' }
  | { readonly type: 'link'; readonly target: string }
  | { readonly type: 'text'; readonly text: string }
  | { readonly type: 'gzip'; readonly base64: string };

type Entry = { readonly path: string; readonly mode: string; readonly mtimeMs: number } & Content;

/** Two megabytes of random bytes, which the agent creates again. */
const diskReserve = '.reserve';

/** Saves the tree in `dir`. The first line has `places`, and each other line has one entry. */
export function saveSample(file: string, dir: string, places: Places): void {
  const lines = [places, ...entriesIn(dir, '')].map((line) => `${JSON.stringify(line)}\n`);
  writeFileSync(file, lines.join(''));
}

/** Recreates a tree in `dir`. In texts and links, `places` replace the ones that were saved. */
export function restoreSample(file: string, dir: string, places: Places): void {
  const [header = '', ...lines] = readFileSync(file, 'utf8').trim().split('\n');
  const move = mover(JSON.parse(header), places);
  const entries = lines.map((line): Entry => JSON.parse(line));
  for (const entry of entries) {
    const path = join(dir, entry.path);
    if (entry.type === 'directory') mkdirSync(path);
    else if (entry.type === 'link') symlinkSync(move(entry.target), path);
    else if (entry.type === 'text') writeFileSync(path, move(entry.text));
    else writeFileSync(path, gunzipSync(Buffer.from(entry.base64, 'base64')));
  }
  for (const { path, type, mode, mtimeMs } of entries.toReversed()) {
    if (type !== 'link') chmodSync(join(dir, path), mode);
    lutimesSync(join(dir, path), mtimeMs / 1_000, mtimeMs / 1_000);
  }
}

function entriesIn(root: string, parent: string): Entry[] {
  const names = readdirSync(join(root, parent)).filter((name) => name !== diskReserve);
  return names.sort().flatMap((name) => {
    const path = join(parent, name);
    const { mode, mtimeMs } = lstatSync(join(root, path));
    const content = contentOf(join(root, path));
    const entry = { path, mode: (mode & 0o7777).toString(8), mtimeMs, ...content };
    return [entry, ...(content.type === 'directory' ? entriesIn(root, path) : [])];
  });
}

function contentOf(path: string): Content {
  const stats = lstatSync(path);
  if (stats.isDirectory()) return { type: 'directory' };
  if (stats.isSymbolicLink()) return { type: 'link', target: readlinkSync(path) };
  const bytes = readFileSync(path);
  const compressed = gzipSync(bytes);
  // The replay log has a fixed size, and consists mostly of one repeated line.
  const isPadded = bytes.length > 30 * compressed.length;
  return isUtf8(bytes) && !bytes.includes(0) && !isPadded
    ? { type: 'text', text: bytes.toString() }
    : { type: 'gzip', base64: compressed.toString('base64') };
}

/** Replaces all places in one pass, because a new one may equal another that was saved. */
function mover(saved: Places, places: Places): (text: string) => string {
  const moves = new Map(Object.entries(saved).map(([name, place]) => [place, places[name]]));
  const patterns = [...moves.keys()].map((place) => place.replace(/\W/g, '\\$&'));
  const pattern = new RegExp(patterns.join('|'), 'g');
  return (text) => text.replace(pattern, (place) => moves.get(place) ?? place);
}
