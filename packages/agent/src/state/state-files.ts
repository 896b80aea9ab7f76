import { join } from 'node:path';
import { systemErrorText } from '@tserf/core/internal';
import type { StateFormat } from './format.js';
import { StateDirectory } from './state-directory.js';
import { StateFile, StateFileError } from './state-file.js';
import { diskStorage, type StateStorage } from './storage.js';

/** The name of the warning about unreadable state files. */
export const stateWarning = 'state-file';

/** Receives the problems of state files. */
export interface StateReporter {
  /** Raises or resolves the one warning that covers all unreadable files. */
  warn(message: string | undefined): void;
  logError(text: string): void;
}

/**
 * Opens the state files of one plugin, or those of the agent, and reports the unreadable ones.
 * Plugins use `context.stateFile`, and need this class only in simulations and unit tests.
 */
export class StateFiles {
  readonly #reporter: StateReporter;
  readonly #storage: StateStorage;
  /** Each path has one instance, and so one queue of writes. */
  readonly #files = new Map<string, StateFile<unknown>>();
  readonly #warnings = new Map<string, string>();

  constructor(reporter: StateReporter, storage = diskStorage) {
    this.#reporter = reporter;
    this.#storage = storage;
  }

  /** Opens a file. If it is already open, reads it again and returns the same instance. */
  async open<Value>(path: string, format: StateFormat<Value>): Promise<StateFile<Value>> {
    const file = this.#fileAt(path, format);
    await file.load();
    return file;
  }

  /** Like `open`, but blocks the thread, and reads the file only the first time. */
  openSync<Value>(path: string, format: StateFormat<Value>): StateFile<Value> {
    const isOpen = this.#files.has(path);
    const file = this.#fileAt(path, format);
    if (!isOpen) file.loadSync();
    return file;
  }

  /**
   * Opens all the state files in a directory, which need not exist yet.
   *
   * @throws {StateFileError} If the directory can't be listed.
   */
  async openDirectory<Value>(
    dir: string,
    format: StateFormat<Value>,
  ): Promise<StateDirectory<Value>> {
    const names = await this.#storage.list(dir).catch((error) => {
      throw new StateFileError(
        'STATE_UNREADABLE',
        `cannot list ${dir}: ${systemErrorText(error)} (restore it as a directory that the agent's user can read)`,
      );
    });
    const files = new Map<string, StateFile<Value>>();
    for (const name of names)
      if (name.endsWith('.json')) files.set(name, await this.open(join(dir, name), format));
    return new StateDirectory(files, (name) => this.#fileAt(join(dir, name), format));
  }

  #fileAt<Value>(path: string, format: StateFormat<Value>): StateFile<Value> {
    const file =
      this.#files.get(path) ??
      new StateFile<unknown>(path, format, {
        storage: this.#storage,
        warn: (message) => this.warn(path, message),
        close: () => this.#files.delete(path),
        logError: (text) => this.#reporter.logError(text),
      });
    this.#files.set(path, file);
    return file as StateFile<Value>;
  }

  /** Raises or resolves the warning about one file, which may also be an append-only log. */
  warn(path: string, message: string | undefined): void {
    if (message !== undefined) {
      if (message !== this.#warnings.get(path)) this.#reporter.logError(message);
      this.#warnings.set(path, message);
    } else if (!this.#warnings.delete(path)) return;
    // Records come first, because they block changes.
    const record = [...this.#files.values()].find(({ problem }) => problem !== undefined);
    const [first, ...others] = this.#warnings.values();
    const shown = record?.problem ?? first;
    this.#reporter.warn(
      others.length === 0 ? shown : `${shown}; the log lists ${others.length} more`,
    );
  }
}
