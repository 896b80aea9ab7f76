import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import {
  createMutex,
  errorCode,
  type HandlerLog,
  readJson,
  reasonOf,
  replaceFile,
} from '@tserf/agent/plugin';
import { Ledger, type LedgerData, ledgerSchema } from '../alerts/ledger.js';

/**
 * Persists a ledger across restarts. Neither method rejects, because a full disk must not prevent
 * the disk-full alert from being sent.
 */
export interface LedgerStore {
  load(): Promise<LedgerData | undefined>;
  save(json: string): Promise<void>;
}

export function ledgerFile(path: string, log: HandlerLog): LedgerStore {
  const warn = (problem: string) => log.warn(`${problem}; alerts may be repeated after a restart`);
  return {
    async load() {
      try {
        const data = readJson(ledgerSchema, await readFile(path));
        if (data === undefined) warn(`${path} is damaged`);
        return data;
      } catch (error) {
        if (errorCode(error) !== 'ENOENT') warn(`cannot read ${path}: ${reasonOf(error)}`);
        return undefined;
      }
    },
    save: (json) =>
      replaceFile(path, json, 0o600).catch((error) =>
        warn(`cannot write ${path}: ${reasonOf(error)}`),
      ),
  };
}

/** A ledger that persists every change. */
export class SavedLedger extends Ledger {
  readonly #store: LedgerStore | undefined;
  readonly #serialize = createMutex();
  #digest = digestOf(this);
  #savedDigest = this.#digest;

  static async load(store: LedgerStore | undefined): Promise<SavedLedger> {
    const ledger = new SavedLedger(store);
    const data = await store?.load();
    if (data !== undefined) ledger.merge(data, Date.now());
    return ledger;
  }

  private constructor(store: LedgerStore | undefined) {
    super();
    this.#store = store;
  }

  /** A hash of the ledger's content. */
  get digest(): string {
    return this.#digest;
  }

  override merge(data: LedgerData, wallMs: number): void {
    super.merge(data, wallMs);
    this.#digest = digestOf(this);
    void this.save();
  }

  /** Resolves once the current content is stored. */
  save(): Promise<void> {
    return this.#serialize(async () => {
      if (this.#savedDigest === this.#digest) return;
      this.#savedDigest = this.#digest;
      await this.#store?.save(JSON.stringify(this));
    });
  }
}

function digestOf(ledger: Ledger): string {
  return createHash('sha256').update(JSON.stringify(ledger)).digest('base64url');
}
