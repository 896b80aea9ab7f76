import { existsSync } from 'node:fs';
import type { Log } from '../system/log/log-record.js';
import { StateFiles, type StateReporter } from './state-files.js';
import { diskStorage, type StateStorage } from './storage.js';

/**
 * An agent without plugins needs no data directory, so one that it can't enter is treated as empty.
 * This is safe because all of the agent's own files are caches.
 */
const storage: StateStorage = {
  ...diskStorage,
  read: async (path) => (existsSync(path) ? diskStorage.read(path) : undefined),
};

/** The agent's own state files. The first is opened before the node can publish a warning. */
export class AgentStateFiles {
  readonly open: StateFiles['open'];
  readonly warn: StateFiles['warn'];
  #warning: string | undefined;
  #publish: StateReporter['warn'] | undefined;

  constructor(log: Log) {
    const warn = (message: string | undefined) => {
      this.#warning = message;
      this.#publish?.(message);
    };
    const files = new StateFiles(
      { warn, logError: (text) => log('WARN', `agent: ${text}`) },
      storage,
    );
    this.open = (path, format) => files.open(path, format);
    this.warn = (path, message) => files.warn(path, message);
  }

  /** Passes the current warning, and all later ones, to `publish`. */
  publishWarnings(publish: StateReporter['warn']): void {
    this.#publish = publish;
    if (this.#warning !== undefined) publish(this.#warning);
  }
}
