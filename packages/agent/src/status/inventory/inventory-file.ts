import { mkdir, readFile, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { createMutex, errorCode, readJson, replaceFile } from '@tserf/core/internal';
import { z } from 'zod';
import type { Log } from '../../system/log/log-record.js';
import { reasonOf } from '../../system/reason-of.js';
import { sharedEntrySchema } from './protocol.js';
import { type InventoryTable, tombstoneMs } from './table.js';

const fileSchema = z.object({ savedMs: z.number(), entries: z.array(sharedEntrySchema) });

/**
 * The table is saved again after this long even if it hasn't changed, so that after a restart the
 * saved time shows how long the agent was down.
 */
const refreshMs = 3_600_000;

/**
 * Persists an inventory across restarts. The methods never reject, because if the file is unusable,
 * the agent can relearn the inventory from its peers.
 */
export class InventoryFile {
  readonly #path: string;
  readonly #table: InventoryTable;
  readonly #log: Log;
  readonly #withLock = createMutex();
  #saved = { changes: 0, atMs: Number.NEGATIVE_INFINITY };
  #problem: string | undefined;
  #queuedSave: Promise<void> | undefined;
  #isDeleted = false;

  constructor(path: string, table: InventoryTable, log: Log) {
    this.#path = path;
    this.#table = table;
    this.#log = log;
  }

  async restore(): Promise<void> {
    try {
      const saved = readJson(fileSchema, await readFile(this.#path));
      if (saved === undefined) throw new Error('the file is corrupt');
      const nowMs = Date.now();
      // Ignore an old file. Peers may already have expired the tombstones of nodes that were
      // removed after it was saved, so restoring it would resurrect those nodes.
      if (nowMs - saved.savedMs > tombstoneMs) return;
      for (const entry of saved.entries) this.#table.merge(entry, Math.min(saved.savedMs, nowMs));
    } catch (error) {
      if (errorCode(error) !== 'ENOENT') this.#warn('read', error);
    }
  }

  /** Writes the table if it has changed. At most one write is queued, in case the disk hangs. */
  save(): Promise<void> {
    this.#queuedSave ??= this.#withLock(async () => {
      this.#queuedSave = undefined;
      await this.#write().catch((error) => this.#warn('save', error));
    });
    return this.#queuedSave;
  }

  /** Deletes the file when this node has permanently left its cluster and may join another. */
  async delete(): Promise<void> {
    this.#isDeleted = true;
    await this.#withLock(() => rm(this.#path, { force: true })).catch((error) =>
      this.#warn('delete', error),
    );
  }

  async #write(): Promise<void> {
    const savedMs = Date.now();
    const { changes } = this.#table;
    const isCurrent = changes === this.#saved.changes && savedMs - this.#saved.atMs < refreshMs;
    if (isCurrent || this.#isDeleted) return;
    const text = JSON.stringify({ savedMs, entries: this.#table.share(savedMs) });
    await mkdir(dirname(this.#path), { recursive: true, mode: 0o700 });
    await replaceFile(this.#path, text, 0o600);
    this.#saved = { changes, atMs: savedMs };
    this.#problem = undefined;
  }

  #warn(verb: string, error: unknown): void {
    const problem = `agent: Cannot ${verb} the inventory in ${this.#path}: ${reasonOf(error)}`;
    if (problem !== this.#problem) this.#log('WARN', problem);
    this.#problem = problem;
  }
}
