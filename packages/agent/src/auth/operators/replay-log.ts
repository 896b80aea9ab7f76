import { createHash } from 'node:crypto';
import { open, readFile } from 'node:fs/promises';
import { errorCode, replaceFile } from '@tserf/core/internal';
import { commandLifetimeMs } from '@tserf/signing';

/** A line has the time of a command, its hash, and that of its signer. It never spans two sectors of a disk. */
const lineBytes = 32;

const hashOf = (text: string) => createHash('sha256').update(text).digest('base64');
const timeOf = (atMs: number) => String(atMs).padStart(14, '0');
const startOf = (atMs: number, json: string) => `${timeOf(atMs)} ${hashOf(json).slice(0, 12)}`;
const endOf = (signer: string) => `${hashOf(signer).slice(0, 4)}\n`;

/**
 * Remembers the newest commands that this node has accepted, so that none is accepted twice. Commands that are older than all of these count
 * as used, so a clock that jumps back cannot bring one back. The file has a fixed size: operators can give commands when the disk is full.
 */
export class ReplayLog {
  readonly #path: string;
  readonly #lines: string[];

  /** @throws {Error} when the file cannot be read or created, or is damaged */
  static async open(path: string, limit = 4_096): Promise<ReplayLog> {
    const text = await readFile(path, 'latin1').catch(async (error) => {
      if (errorCode(error) !== 'ENOENT') throw error;
      const empty = (startOf(0, '') + endOf('')).repeat(limit);
      await replaceFile(path, empty, 0o600);
      return empty;
    });
    const lines = text.split(/(?<=\n)/);
    if (lines.length !== limit || lines.some(({ length }) => length !== lineBytes))
      throw new Error(
        `${path} is damaged: delete it when the last signed command is ten minutes old`,
      );
    return new ReplayLog(path, lines);
  }

  private constructor(path: string, lines: string[]) {
    this.#path = path;
    this.#lines = lines;
  }

  /** Resolves to the reason to refuse the command; otherwise to undefined, when a power cut could no longer make the node forget it. */
  async add(atMs: number, json: string, signer: string): Promise<string | undefined> {
    const start = startOf(atMs, json);
    const end = endOf(signer);
    const line = start + end;
    const [oldest = ''] = this.#lines.toSorted();
    if (line < oldest || this.#lines.some((each) => each.startsWith(start)))
      return 'the command was used before';
    // Otherwise a stolen key could fill the file, and the command that revokes it would count as used.
    const expired = timeOf(Date.now() - commandLifetimeMs);
    const own = this.#lines.filter((each) => each > expired && each.endsWith(end));
    if (own.length >= this.#lines.length / 2)
      return `${signer} has sent ${own.length} signed commands in five minutes: try again later`;
    const index = this.#lines.indexOf(oldest);
    this.#lines[index] = line;
    const file = await open(this.#path, 'r+');
    try {
      await file.write(line, index * lineBytes);
      await file.datasync();
    } finally {
      await file.close();
    }
    return undefined;
  }
}
