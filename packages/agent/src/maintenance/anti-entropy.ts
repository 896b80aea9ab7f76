// See docs/guides/maintenance.md, "How it works".

import { createHash } from 'node:crypto';
import { admit } from './admission.js';
import { askOne, type MaintenanceHost } from './host.js';
import { fetchLimit, maintenanceProtocol } from './protocol.js';
import type { StoredRecord } from './record-table.js';

const { compare, fetch } = maintenanceProtocol.queries;

/** Maximum number of concurrent comparisons. Additional ones are left to later rounds. */
const parallelLimit = 8;

/**
 * Compares this node's records with those of other members, and fetches any that are missing. A
 * node without records never initiates a comparison.
 */
export class MaintenanceAntiEntropy {
  readonly #host: MaintenanceHost;
  readonly #onChange: () => Promise<unknown>;
  readonly #comparing = new Set<string>();

  /** @param onChange Called after records have been fetched. */
  constructor(host: MaintenanceHost, onChange: () => Promise<unknown>) {
    this.#host = host;
    this.#onChange = onChange;
  }

  /**
   * Compares records with two random members: one that has an inventory entry, and one that doesn't.
   * The latter may run Serf and never respond, but a cluster without plugins has no entries at all.
   */
  async round(): Promise<void> {
    const host = this.#host;
    const others = (await host.inventory()).filter(
      ({ name, isAlive }) => isAlive && name !== host.self,
    );
    const comparisons = [true, false].map(async (hasEntry) => {
      const group = others.filter(({ plugins }) => (plugins !== undefined) === hasEntry);
      const member = group[Math.floor(host.clock.random() * group.length)];
      if (member !== undefined) await this.compareWith(member.name, { isReply: false });
    });
    await Promise.all(comparisons);
  }

  async compareWith(member: string, { isReply }: { readonly isReply: boolean }): Promise<void> {
    if (this.#comparing.has(member) || this.#comparing.size >= parallelLimit) return;
    this.#comparing.add(member);
    try {
      const keys = await askOne(this.#host, member, compare, { digest: this.digest, isReply });
      if (keys !== undefined) await this.#fetchMissing(member, keys);
    } finally {
      this.#comparing.delete(member);
    }
  }

  get keys(): string[] {
    return this.#host.store.table.all.map(keyOf).sort();
  }

  get digest(): string {
    return createHash('sha256').update(this.keys.join()).digest('base64url').slice(0, 22);
  }

  /** Builds the reply to `fetch`. */
  recordsFor(keys: readonly string[]): { text: string; isReplaced: boolean }[] {
    return this.#host.store.table.all
      .filter((record) => keys.includes(keyOf(record)))
      .map(({ command, isReplaced = false }) => ({ text: command.text, isReplaced }));
  }

  async #fetchMissing(member: string, offered: readonly string[]): Promise<void> {
    const known = new Set(this.keys);
    const missing = offered.filter((key) => !known.has(key));
    while (missing.length > 0) {
      const keys = missing.splice(0, fetchLimit);
      const records = await askOne(this.#host, member, fetch, { keys });
      if (records === undefined) return;
      for (const { text, isReplaced } of records) await admit(this.#host, text, isReplaced);
      await this.#onChange();
    }
  }
}

/**
 * Returns the key by which members compare a record. The keys differ whenever the record needs to
 * be synced.
 */
function keyOf({ command, isReplaced }: StoredRecord): string {
  return isReplaced ? `${command.id}+` : command.id;
}
