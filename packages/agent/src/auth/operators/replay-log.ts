import { createHash } from 'node:crypto';
import { open, readFile } from 'node:fs/promises';
import { errorCode, replaceFile } from '@tserf/core/internal';
import { commandLifetimeMs } from '@tserf/signing';

/**
 * Each line holds a command's timestamp, its hash and its signer's hash. At this size, a line never
 * spans two disk sectors.
 */
const lineBytes = 32;

const hashOf = (text: string) => createHash('sha256').update(text).digest('base64');
const timeOf = (atMs: number) => String(atMs).padStart(14, '0');
const startOf = (atMs: number, json: string) => `${timeOf(atMs)} ${hashOf(json).slice(0, 12)}`;
const endOf = (signer: string) => `${hashOf(signer).slice(0, 4)}\n`;

/**
 * Records the most recently accepted commands to prevent replays. A command that is older than
 * every entry is treated as already used, so setting the clock back cannot make it valid again. The
 * file has a fixed size so that operators can still send commands when the disk is full.
 */
export class ReplayLog {
  readonly #path: string;
  readonly #lines: string[];

  /** @throws {Error} If the file cannot be read or created, or is corrupt. */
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
        `${path} is corrupt: wait until ten minutes have passed since the last signed command, then delete the file`,
      );
    return new ReplayLog(path, lines);
  }

  private constructor(path: string, lines: string[]) {
    this.#path = path;
    this.#lines = lines;
  }

  /**
   * Records a command durably and resolves to undefined. If the command must be rejected, resolves
   * to the reason instead.
   */
  async add(atMs: number, json: string, signer: string): Promise<string | undefined> {
    const start = startOf(atMs, json);
    const end = endOf(signer);
    const line = start + end;
    const [oldest = ''] = this.#lines.toSorted();
    if (line < oldest || this.#lines.some((each) => each.startsWith(start)))
      return 'the command has already been used';
    // Limit each signer to half of the file. Otherwise an attacker with a stolen key could fill it,
    // and the command that revokes the key would be treated as already used.
    const expired = timeOf(Date.now() - commandLifetimeMs);
    const own = this.#lines.filter((each) => each > expired && each.endsWith(end));
    if (own.length >= this.#lines.length / 2)
      return `${signer} has sent ${own.length} signed commands in the last five minutes: try again later`;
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
