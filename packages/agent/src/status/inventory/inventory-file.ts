import { z } from 'zod';
import { type StateFormat, validEntries } from '../../state/format.js';
import type { StateFile } from '../../state/state-file.js';
import { sharedEntrySchema } from './protocol.js';
import { type InventoryTable, tombstoneMs } from './table.js';

const fileSchema = z.object({ savedMs: z.number(), entries: z.array(sharedEntrySchema) });

type SavedInventory = z.output<typeof fileSchema> | undefined;

export const inventoryFormat: StateFormat<SavedInventory> = {
  version: 1,
  kind: 'cache',
  schema: fileSchema,
  empty: undefined,
  salvage(data) {
    const { savedMs, entries } = Object(data);
    return fileSchema.parse({
      savedMs,
      entries: validEntries(fileSchema.shape.entries.element, entries),
    });
  },
};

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
  readonly #file: StateFile<SavedInventory>;
  readonly #table: InventoryTable;
  /** The latest save, unless it has failed. */
  #saved: { changes: number; atMs: number; done: Promise<string | undefined> } | undefined;
  #isDeleted = false;

  constructor(file: StateFile<SavedInventory>, table: InventoryTable) {
    this.#file = file;
    this.#table = table;
  }

  async restore(): Promise<void> {
    const saved = this.#file.value;
    if (saved === undefined) return;
    const nowMs = Date.now();
    // Ignore an old file. Peers may already have expired the tombstones of nodes that were
    // removed after it was saved, so restoring it would resurrect those nodes.
    if (nowMs - saved.savedMs > tombstoneMs) return;
    for (const entry of saved.entries) this.#table.merge(entry, Math.min(saved.savedMs, nowMs));
  }

  /** Writes the table if it has changed. */
  async save(): Promise<void> {
    if (this.#isDeleted) return this.delete();
    const savedMs = Date.now();
    const { changes } = this.#table;
    if (this.#saved?.changes !== changes || savedMs - this.#saved.atMs >= refreshMs) {
      const done = this.#file.save({ savedMs, entries: this.#table.share(savedMs) });
      this.#saved = { changes, atMs: savedMs, done };
    }
    const failure = await this.#saved.done;
    if (failure !== undefined) this.#saved = undefined;
  }

  /** Deletes the file when this node has permanently left its cluster and may join another. */
  async delete(): Promise<void> {
    this.#isDeleted = true;
    await this.#file.save(undefined);
  }
}
