import { systemErrorText } from '../../common/error-text.js';
import { checkReplaceable, replaceFile } from '../../common/replace-file.js';
import { after, type Timer } from '../../common/timer.js';
import { encodeKeyText } from '../../wire/key-text.js';
import type { LogLine } from '../log.js';

/** Only the owner may read the file: its keys decrypt all messages of the cluster. */
const ownerOnly = 0o600;

/** The pauses between attempts after a failed write. The last one repeats. */
const retryMs: readonly number[] = [1_000, 2_000, 5_000, 10_000, 30_000];

export interface KeyringWriterParts {
  readonly path: string;
  readonly log: (line: LogLine) => void;
  /** Counts one failed attempt. */
  readonly failed: () => void;
}

/**
 * Writes the keyring to its file, in Serf's format (protocol/serf §15.2), in the background. A write that failed, for
 * example because the disk is full, is repeated until it succeeds or the node ends.
 */
export class KeyringWriter {
  readonly #parts: KeyringWriterParts;
  #wanted: string | undefined;
  /** Callbacks for the result of the next write. */
  #waiting: ((error: string | undefined) => void)[] = [];
  #writing: Promise<void> | undefined;
  #retry: Timer | undefined;
  #failures = 0;
  #isClosed = false;

  constructor(parts: KeyringWriterParts) {
    this.#parts = parts;
  }

  /** Logs a warning if changes could not be saved, as with a file that is mounted from a secret. Never rejects. */
  async warnIfReadOnly(): Promise<void> {
    const { path, log } = this.#parts;
    try {
      await checkReplaceable(path);
    } catch (error) {
      if (this.#isClosed) return;
      const text =
        `serf: keyring file ${path} is not writable (${systemErrorText(error)}): key changes would last only ` +
        'until this node restarts. To rotate keys, change the file and restart the node';
      log({ level: 'WARN', text });
    }
  }

  /** Takes raw keys, the primary first. Calls `tried` after the first attempt, unless the node ends before. */
  save(keys: readonly Uint8Array[], tried: (error: string | undefined) => void = ignore): void {
    this.#waiting.push(tried);
    this.#wanted = JSON.stringify(keys.map(encodeKeyText), null, 2);
    this.#writeNow();
  }

  /** Resolves when the keys are written, or the last attempt has failed. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#writeNow();
    while (this.#writing !== undefined) await this.#writing;
  }

  #writeNow(): void {
    if (this.#writing !== undefined || this.#wanted === undefined) return;
    this.#retry?.cancel();
    const waiting = this.#waiting.splice(0);
    this.#writing = this.#write(this.#wanted).then((error) => {
      this.#writing = undefined;
      // The same keys may have been saved again meanwhile.
      if (this.#wanted === undefined) waiting.push(...this.#waiting.splice(0));
      if (!this.#isClosed) for (const tried of waiting) tried(error);
      if (this.#failures === 0) this.#writeNow();
      else this.#retryLater();
    });
  }

  /** Resolves to the message for the member that asked for the change, if writing failed. It begins as Serf's does. */
  async #write(content: string): Promise<string | undefined> {
    const { path, log, failed } = this.#parts;
    try {
      await replaceFile(path, content, ownerOnly);
    } catch (error) {
      failed();
      this.#failures += 1;
      const reason = `Failed to write keyring file: open ${path}: ${systemErrorText(error)}`;
      log({
        level: 'ERR',
        text:
          `serf: ${reason}. ` +
          (this.#isClosed
            ? 'The file does not contain the keys in use: a restart will use old ones'
            : 'The keys in use are kept in memory; retrying'),
        limit: 'keyring file',
      });
      return `${reason}. The change is in effect, but a restart will undo it unless the file is updated`;
    }
    if (this.#wanted === content) this.#wanted = undefined;
    if (this.#failures > 0) log({ level: 'INFO', text: `serf: keyring file written: ${path}` });
    this.#failures = 0;
    return undefined;
  }

  #retryLater(): void {
    if (this.#isClosed) return;
    const delayMs = retryMs[Math.min(this.#failures, retryMs.length) - 1] ?? 0;
    this.#retry = after(delayMs, () => this.#writeNow());
  }
}

function ignore(): void {}
