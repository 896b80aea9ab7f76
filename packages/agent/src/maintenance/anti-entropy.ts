// See docs/guides/maintenance.md, "How it works".

import { createHash } from 'node:crypto';
import { admit } from './admission.js';
import { askOne, liveNames, type MaintenanceHost } from './host.js';
import { fetchLimit, maintenanceProtocol } from './protocol.js';
import type { StoredRecord } from './record-table.js';

const { compare, fetch } = maintenanceProtocol.queries;

/** How long to skip a member that has never responded, such as a Serf agent, unless it rejoins. */
const muteMs = 600_000;

/** Maximum number of concurrent comparisons. Additional ones are left to later rounds. */
const parallelLimit = 8;

/**
 * Compares this node's records with those of other members, and fetches any that are missing. A
 * node without records never initiates a comparison.
 */
export class AntiEntropy {
  readonly #host: MaintenanceHost;
  readonly #onChange: () => Promise<unknown>;
  readonly #comparing = new Set<string>();
  readonly #hasAnswered = new Set<string>();
  readonly #mutedUntilMs = new Map<string, number>();

  /** @param onChange Called after records have been fetched. */
  constructor(host: MaintenanceHost, onChange: () => Promise<unknown>) {
    this.#host = host;
    this.#onChange = onChange;
  }

  /** Compares records with one random member. */
  async round(): Promise<void> {
    const others = new Set(liveNames(this.#host).filter((name) => name !== this.#host.self));
    for (const known of [this.#hasAnswered, this.#mutedUntilMs])
      for (const name of known.keys()) if (!others.has(name)) known.delete(name);
    const candidates = [...others].filter(
      (name) => this.#host.clock.nowMs() >= (this.#mutedUntilMs.get(name) ?? 0),
    );
    const member = candidates[Math.floor(this.#host.clock.random() * candidates.length)];
    if (member !== undefined) await this.compareWith(member, { isReply: false });
  }

  async compareWith(member: string, { isReply }: { readonly isReply: boolean }): Promise<void> {
    if (this.#comparing.has(member) || this.#comparing.size >= parallelLimit) return;
    this.#comparing.add(member);
    try {
      const keys = await askOne(this.#host, member, compare, { digest: this.digest, isReply });
      if (keys === undefined) {
        if (!this.#hasAnswered.has(member))
          this.#mutedUntilMs.set(member, this.#host.clock.nowMs() + muteMs);
        return;
      }
      this.#hasAnswered.add(member);
      this.#mutedUntilMs.delete(member);
      await this.#fetchMissing(member, keys);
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
