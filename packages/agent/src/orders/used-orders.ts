import { createHash } from 'node:crypto';
import { open, readFile } from 'node:fs/promises';
import { errorCode, replaceFile } from '@tserf/core/internal';

/** A line has the time of an order and its hash. It never spans two sectors of a disk. */
const lineBytes = 32;
const timeDigits = 14;

const lineOf = (atMs: number, json: string) => {
  const hash = createHash('sha256').update(json).digest('base64');
  return `${String(atMs).padStart(timeDigits, '0')} ${hash.slice(0, lineBytes - timeDigits - 2)}\n`;
};

/**
 * Remembers the newest orders that this node has accepted, so that none is accepted twice. Orders that are older than all of these count
 * as used, so a clock that jumps back cannot bring one back. The file has a fixed size: operators can give orders when the disk is full.
 */
export class UsedOrders {
  readonly #path: string;
  readonly #lines: string[];

  /** @throws {Error} when the file cannot be read or created, or is damaged */
  static async open(path: string, limit = 4_096): Promise<UsedOrders> {
    const text = await readFile(path, 'latin1').catch(async (error) => {
      if (errorCode(error) !== 'ENOENT') throw error;
      const empty = lineOf(0, '').repeat(limit);
      await replaceFile(path, empty, 0o600);
      return empty;
    });
    const lines = text.split(/(?<=\n)/);
    if (lines.length !== limit || lines.some(({ length }) => length !== lineBytes))
      throw new Error(`${path} is damaged: delete it when the last order is ten minutes old`);
    return new UsedOrders(path, lines);
  }

  private constructor(path: string, lines: string[]) {
    this.#path = path;
    this.#lines = lines;
  }

  /** Resolves to false if the order was used before; otherwise to true, when a power cut could no longer make the node forget it. */
  async add(atMs: number, json: string): Promise<boolean> {
    const line = lineOf(atMs, json);
    const [oldest = ''] = this.#lines.toSorted();
    if (line < oldest || this.#lines.includes(line)) return false;
    const index = this.#lines.indexOf(oldest);
    this.#lines[index] = line;
    const file = await open(this.#path, 'r+');
    try {
      await file.write(line, index * lineBytes);
      await file.datasync();
    } finally {
      await file.close();
    }
    return true;
  }
}
