import { systemErrorText } from '../../common/error-text.js';
import { after, type Timer } from '../../common/timer.js';
import { encodeSnapshotRecord, type SnapshotRecord } from '../../serf/snapshot/snapshot-record.js';
import type { SnapshotState } from '../../serf/snapshot/snapshot-state.js';
import type { LogLine } from '../log.js';
import type { SnapshotDisk } from './snapshot-file.js';

export interface SnapshotWriterOptions {
  /** The flush delay, which is how much recent history a crash can lose. */
  readonly flushMs: number;
  /**
   * Maximum size of the lines buffered for a slow disk. On overflow, they are dropped and the whole
   * file is rewritten.
   */
  readonly pendingLimitBytes: number;
  /** The initial delay of the exponential backoff after a failed write. */
  readonly firstRetryMs: number;
  readonly maxRetryMs: number;
  /** Minimum interval between log lines while writes keep failing. */
  readonly errorLogIntervalMs: number;
}

const defaults: SnapshotWriterOptions = {
  flushMs: 100,
  pendingLimitBytes: 1024 * 1024,
  firstRetryMs: 1_000,
  maxRetryMs: 30_000,
  errorLogIntervalMs: 300_000,
};

/** Write statistics. */
export interface SnapshotCounters {
  readonly lines: number;
  readonly compactions: number;
  readonly errors: number;
  /** Number of records skipped because the name contains a line break. */
  readonly unwritable: number;
}

/**
 * Writes the snapshot in the background, so that a slow disk never delays packets. The in-memory
 * state is the source of truth, and the whole file is rewritten from it after any error.
 */
export class SnapshotWriter {
  readonly #disk: SnapshotDisk;
  readonly #state: SnapshotState;
  readonly #log: (line: LogLine) => void;
  readonly #options: SnapshotWriterOptions;
  #pending: string[] = [];
  #pendingBytes = 0;
  #compactedBytes = 0;
  /** Set when the file has diverged from the state in a way that appending can't fix. */
  #mustRewrite = false;
  #mustSync = false;
  #failures = 0;
  #errorLoggedMs = Number.NEGATIVE_INFINITY;
  #timer: Timer | undefined;
  #work: Promise<void> | undefined;
  #isClosed = false;
  #counts = { lines: 0, compactions: 0, errors: 0, unwritable: 0 };

  constructor(
    disk: SnapshotDisk,
    state: SnapshotState,
    log: (line: LogLine) => void,
    options: Partial<SnapshotWriterOptions> = {},
  ) {
    this.#disk = disk;
    this.#state = state;
    this.#log = log;
    this.#options = { ...defaults, ...options };
  }

  get counters(): SnapshotCounters {
    return this.#counts;
  }

  get sizeBytes(): number {
    return this.#disk.sizeBytes;
  }

  write(records: readonly SnapshotRecord[]): void {
    if (this.#isClosed || records.length === 0) return;
    for (const record of records) this.#take(record);
    this.#flushSoon();
  }

  /** Writes immediately and syncs the file. */
  writeThrough(records: readonly SnapshotRecord[]): void {
    this.#mustSync = true;
    this.write(records);
    if (this.#failures === 0) this.#flushNow();
  }

  /** Writes the remaining lines, syncs and closes the file. Never rejects. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#mustSync = true;
    this.#timer?.cancel();
    await this.#work;
    await this.#attempt();
    await this.#disk.close().catch((error: unknown) => this.#failed(error));
  }

  #take(record: SnapshotRecord): void {
    this.#state.apply(record);
    const line = encodeSnapshotRecord(record);
    if (line === undefined) {
      this.#counts.unwritable += 1;
      return;
    }
    this.#counts.lines += 1;
    if (this.#mustRewrite) return;
    this.#pending.push(line);
    this.#pendingBytes += line.length;
    if (this.#pendingBytes > this.#options.pendingLimitBytes) this.#discardPending();
  }

  #discardPending(): void {
    this.#mustRewrite = true;
    this.#pending = [];
    this.#pendingBytes = 0;
  }

  #flushSoon(): void {
    if (this.#isClosed || this.#work !== undefined || this.#timer !== undefined) return;
    this.#timer = after(this.#flushDelayMs, () => this.#flushNow());
  }

  #flushNow(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    this.#work ??= this.#attempt().then(() => {
      this.#work = undefined;
      if (this.#hasWork) this.#flushSoon();
    });
  }

  get #hasWork(): boolean {
    return this.#mustRewrite || this.#mustSync || this.#pending.length > 0;
  }

  get #flushDelayMs(): number {
    const { flushMs, firstRetryMs, maxRetryMs } = this.#options;
    if (this.#failures === 0) return flushMs;
    return Math.min(firstRetryMs * 2 ** (this.#failures - 1), maxRetryMs);
  }

  async #attempt(): Promise<void> {
    try {
      if (this.#mustRewrite) await this.#rewrite();
      else if (this.#pending.length > 0) await this.#append();
      if (this.#isTooLong) await this.#rewrite();
      if (this.#mustSync) await this.#disk.sync();
      this.#mustSync = false;
      this.#recovered();
    } catch (error) {
      // The file may now end in a partial line, so appending is no longer safe.
      this.#discardPending();
      this.#failed(error);
    }
  }

  get #isTooLong(): boolean {
    return this.#disk.sizeBytes > compactionThreshold(this.#state.size, this.#compactedBytes);
  }

  #append(): Promise<void> {
    return this.#disk.append(this.#takePending());
  }

  async #rewrite(): Promise<void> {
    // Records that arrive during the rewrite are appended afterward.
    this.#mustRewrite = false;
    this.#takePending();
    const lines = this.#state.records().map(encodeSnapshotRecord);
    await this.#disk.replace(lines.filter((line) => line !== undefined).join(''));
    this.#compactedBytes = this.#disk.sizeBytes;
    this.#counts.compactions += 1;
  }

  #takePending(): string {
    const text = this.#pending.join('');
    this.#pending = [];
    this.#pendingBytes = 0;
    return text;
  }

  #recovered(): void {
    if (this.#failures === 0) return;
    this.#failures = 0;
    this.#errorLoggedMs = Number.NEGATIVE_INFINITY;
    this.#log({ level: 'INFO', text: 'serf: Snapshot writes have recovered' });
  }

  #failed(error: unknown): void {
    this.#counts.errors += 1;
    this.#failures += 1;
    const nowMs = performance.now();
    if (nowMs - this.#errorLoggedMs < this.#options.errorLogIntervalMs) return;
    this.#errorLoggedMs = nowMs;
    const text = `serf: Failed to update snapshot: ${systemErrorText(error)}; retrying until it succeeds`;
    this.#log({ level: 'ERR', text });
  }
}

/** Files below this size are never compacted (protocol/serf §19.3). */
const minCompactionBytes = 131_072;

/** File size allowed per known node before compaction. */
const bytesPerNode = 256;

/**
 * The size in bytes above which a file is compacted. `compactedBytes` is its size after the last
 * compaction.
 */
export function compactionThreshold(knownNodes: number, compactedBytes: number): number {
  return Math.max(minCompactionBytes, bytesPerNode * knownNodes, 2 * compactedBytes);
}
