import { basename } from 'node:path';
import { createMutex, systemErrorText } from '@tserf/core/internal';
import { reasonOf } from '../system/reason-of.js';
import { type Decoded, decode, encode, type StateFormat } from './format.js';
import type { StateStorage } from './storage.js';

/** Why a state file can't be used. */
export type StateFileErrorCode =
  /** A record is damaged, or was written in another format version. */
  | 'STATE_UNREADABLE'
  /** Too many changes are waiting for the disk. */
  | 'STATE_BUSY';

/** A state file can't be read or changed. The message names the file and the remedy. */
export class StateFileError extends Error {
  override readonly name = 'StateFileError';
  readonly code: StateFileErrorCode;

  constructor(code: StateFileErrorCode, message: string) {
    super(message);
    this.code = code;
  }
}

interface StateFileHost {
  readonly storage: StateStorage;
  /** Raises or resolves the warning that the file is unreadable. */
  warn(message: string | undefined): void;
  logError(text: string): void;
  close(): void;
}

interface QueuedSave<Value> {
  value: Value;
  readonly done: Promise<string | undefined>;
}

/** Maximum number of operations that may wait for the disk. Further changes are rejected. */
const queueLimit = 1_000;

/** How long the warning about a cache stays after the file has been rebuilt. */
const rebuiltWarningMs = 3_600_000;

const defaultRemedy =
  'restore it from a backup, then restart the agent; moving it away discards all that it holds';

/**
 * A JSON value that survives restarts and power failures. Changes reach the disk in the order in
 * which they were made. A value of `undefined` is stored as no file. Treat values as immutable.
 *
 * An unreadable file is never lost: see `StateFormat.kind`.
 */
export class StateFile<Value> {
  readonly path: string;
  readonly #format: StateFormat<Value>;
  readonly #host: StateFileHost;
  readonly #withLock = createMutex();
  #value: Value;
  /** Why the file that is on disk now is unreadable. */
  #damage: string | undefined;
  #isIntact = false;
  #newer: Decoded<Value>['newer'];
  /** Whether a copy of the unreadable file exists. */
  #isKept = false;
  #queueLength = 0;
  /** The save at the end of the queue, which later saves join until it starts. */
  #queuedSave: QueuedSave<Value> | undefined;
  /** Counts saves, so that an earlier operation doesn't replace the value of a later save. */
  #saves = 0;
  /** Why the value in memory is not on disk. */
  #saveFailure: string | undefined;

  /** Plugins get their state files from `context.stateFile`. */
  constructor(path: string, format: StateFormat<Value>, host: StateFileHost) {
    this.path = path;
    this.#format = format;
    this.#host = host;
    this.#value = format.empty;
  }

  /** @throws {StateFileError} If the file is an unreadable record. */
  get value(): Value {
    this.assertReadable();
    return this.#value;
  }

  /** Like `value`, but returns the usable part of an unreadable record instead of throwing. */
  get salvaged(): Value {
    return this.#value;
  }

  /** Why this record is unreadable, and what to do about it. Always undefined for a cache. */
  get problem(): string | undefined {
    const { kind, remedy = defaultRemedy } = this.#format;
    if (this.#damage === undefined || kind === 'cache') return undefined;
    const wayBack = this.#isIntact ? 'go back to the version that wrote it; otherwise, ' : '';
    return `cannot read ${this.path}: ${this.#damage} (${wayBack}${remedy})`;
  }

  /** @throws {StateFileError} If the file is an unreadable record. */
  assertReadable(): void {
    if (this.problem !== undefined) throw new StateFileError('STATE_UNREADABLE', this.problem);
  }

  /**
   * Changes the value, once all earlier changes have finished. The new value takes effect when it
   * is on disk. Rejects with a `StateFileError`, with a `TypeError` if the schema rejects the value,
   * or with the system's error. The old value then stays.
   */
  update(change: (value: Value) => Value): Promise<void> {
    return this.#change(async () => {
      const value = change(this.value);
      await this.#store(value);
      return value;
    });
  }

  /** Like `update`, for a value that doesn't depend on the previous one. */
  write(value: Value): Promise<void> {
    return this.update(() => value);
  }

  /** Like `write`, but deletes the file, so that the value is empty again. */
  delete(): Promise<void> {
    return this.#change(async () => {
      this.assertReadable();
      await this.#store(undefined);
      return this.#format.empty;
    });
  }

  /** Like `write`, but also replaces an unreadable record, of which it keeps a copy. */
  restore(value: Value): Promise<void> {
    return this.#change(async () => {
      await this.#store(value);
      this.#host.warn(undefined);
      return value;
    });
  }

  /**
   * Changes the value immediately, and then writes it. Use it for work that must go on when the
   * disk is full. It never rejects: it logs a failure, and resolves to its description. Saves that
   * wait for the disk are merged into one write of the latest value.
   */
  save(value: Value): Promise<string | undefined> {
    this.#value = value;
    this.#saves += 1;
    const queued: QueuedSave<Value> = this.#queuedSave ?? {
      value,
      done: this.#withLock(() => {
        if (this.#queuedSave === queued) this.#queuedSave = undefined;
        return this.#tryToStore(queued.value);
      }),
    };
    queued.value = value;
    this.#queuedSave = queued;
    return queued.done;
  }

  /** Reads the file again, unless that would lose a value that could not be saved. */
  load(): Promise<void> {
    return this.#change(async () => {
      if (this.#saveFailure !== undefined) return this.#value;
      const decoded = await this.#host.storage.read(this.path).then(
        (text) => decode(this.#format, text),
        (error) => this.#failedRead(error),
      );
      const value = this.#accept(decoded);
      if (this.#isDamagedCache) await this.#tryToStore(value);
      return value;
    });
  }

  /** Reads the file for the first time, blocking the thread. */
  loadSync(): void {
    let decoded: Decoded<Value>;
    try {
      decoded = decode(this.#format, this.#host.storage.readSync(this.path));
    } catch (error) {
      decoded = this.#failedRead(error);
    }
    this.#value = this.#accept(decoded);
    if (this.#isDamagedCache) void this.save(this.#value);
  }

  /** Frees a file that is no longer needed, and resolves its warning. Don't use it afterward. */
  close(): void {
    this.#host.close();
    this.#host.warn(undefined);
  }

  get #isDamagedCache(): boolean {
    return this.#damage !== undefined && this.#format.kind === 'cache';
  }

  get #newerWarning(): string | undefined {
    const count = this.#newer?.data.unreadableCount;
    if (!count) return undefined;
    const entries = count === 1 ? '1 entry' : `${count} entries`;
    return `${this.path} has ${entries} from tserf ${this.#newer?.tserf} that this version keeps but cannot use (upgrade tserf again)`;
  }

  #endWarning(): void {
    if (this.#damage === undefined) this.#host.warn(undefined);
  }

  #failedRead(error: unknown): Decoded<Value> {
    const { empty, fallback = empty } = this.#format;
    return { value: fallback, damage: systemErrorText(error) };
  }

  #accept({ value, damage, isIntact = false, newer }: Decoded<Value>): Value {
    this.#newer = newer;
    this.#damage = damage;
    this.#isIntact = isIntact;
    this.#isKept = false;
    if (this.#format.kind === 'record') this.#host.warn(this.problem ?? this.#newerWarning);
    else if (damage !== undefined)
      this.#host.warn(
        `cannot read ${this.path}: ${damage} (it is being rebuilt, and the original is kept as ${basename(this.path)}.unreadable-*)`,
      );
    return value;
  }

  async #change(work: () => Promise<Value>): Promise<void> {
    if (this.#queueLength >= queueLimit)
      throw new StateFileError(
        'STATE_BUSY',
        `${queueLimit} changes to ${this.path} are waiting (check whether its disk responds)`,
      );
    const saves = this.#saves;
    this.#queuedSave = undefined;
    this.#queueLength += 1;
    await this.#withLock(async () => {
      this.#queueLength -= 1;
      const value = await work();
      if (saves === this.#saves) this.#value = value;
    });
  }

  async #tryToStore(value: Value): Promise<string | undefined> {
    if (this.problem !== undefined) return this.problem;
    try {
      await this.#store(value);
    } catch (error) {
      const failure = `cannot save ${this.path}: ${reasonOf(error)}`;
      if (failure !== this.#saveFailure) this.#host.logError(failure);
      this.#saveFailure = failure;
    }
    return this.#saveFailure;
  }

  async #store(value: Value | undefined): Promise<void> {
    const { storage } = this.#host;
    const text = value === undefined ? undefined : encode(this.#format, value, this.#newer);
    if (this.#damage !== undefined && !this.#isKept) {
      await storage.keep(this.path);
      this.#isKept = true;
    }
    const { kind, mode = 0o600 } = this.#format;
    const write = (kind === 'record' && storage.writeRecord) || storage.write;
    await write(this.path, text, mode);
    if (this.#isDamagedCache) setTimeout(() => this.#endWarning(), rebuiltWarningMs).unref();
    if (text === undefined) this.#newer = undefined;
    this.#damage = undefined;
    this.#saveFailure = undefined;
  }
}
