import { systemErrorText } from '../../common/error-text.js';
import { checkReplaceable, replaceFile } from '../../common/replace-file.js';
import { after, type Timer } from '../../common/timer.js';
import { encodeKeyText } from '../../wire/key-text.js';
import type { LogLine } from '../log.js';

/** Only the owner may read the file: its keys decrypt all messages of the cluster. */
const ownerOnly = 0o600;

/** Backoff schedule for failed writes. The last delay repeats. */
const retryMs: readonly number[] = [1_000, 2_000, 5_000, 10_000, 30_000];

export interface KeyringWriterParts {
  readonly path: string;
  readonly log: (line: LogLine) => void;
  /** Counts one failed attempt. */
  readonly failed: () => void;
}

/**
 * Writes the keyring file in the background, in Serf's format (protocol/serf §15.2). A failed
 * write, for example on a full disk, is retried until it succeeds or the node stops.
 */
export class KeyringWriter {
  readonly #parts: KeyringWriterParts;
  #unsaved: string | undefined;
  /** Callbacks for the result of the next write. */
  #waiting: ((error: string | undefined) => void)[] = [];
  #writing: Promise<void> | undefined;
  #retry: Timer | undefined;
  #failures = 0;
  #isClosed = false;

  constructor(parts: KeyringWriterParts) {
    this.#parts = parts;
  }

  /**
   * Logs a warning if the file isn't writable, for example because it is a mounted secret. Never
   * rejects.
   */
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

  /**
   * Saves raw keys, primary first. Calls `onAttempt` after the first write attempt, unless the node
   * stops before then.
   */
  save(keys: readonly Uint8Array[], onAttempt: (error: string | undefined) => void = ignore): void {
    this.#waiting.push(onAttempt);
    this.#unsaved = JSON.stringify(keys.map(encodeKeyText), null, 2);
    this.#writeNow();
  }

  /** Resolves once the keys have been written or a final attempt has failed. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#writeNow();
    while (this.#writing !== undefined) await this.#writing;
  }

  #writeNow(): void {
    if (this.#writing !== undefined || this.#unsaved === undefined) return;
    this.#retry?.cancel();
    const waiting = this.#waiting.splice(0);
    this.#writing = this.#write(this.#unsaved).then((error) => {
      this.#writing = undefined;
      // If the same keys were saved again during the write, this attempt also counts for those
      // callers.
      if (this.#unsaved === undefined) waiting.push(...this.#waiting.splice(0));
      if (!this.#isClosed) for (const onAttempt of waiting) onAttempt(error);
      if (this.#failures === 0) this.#writeNow();
      else this.#retryLater();
    });
  }

  /**
   * On failure, resolves to the error message for the member that requested the change. Its prefix
   * matches Serf's message.
   */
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
    if (this.#unsaved === content) this.#unsaved = undefined;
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
