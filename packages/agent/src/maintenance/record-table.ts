// See docs/guides/maintenance.md, "How it works".

import { byCodePoint } from '@tserf/core/internal';
import { commandLifetimeMs } from '@tserf/signing';
import type { NodeRecord } from '../node/node-record.js';
import { actionOf, maintenanceLimits, type NodeCommand } from './command.js';

/** A command that this node has accepted. */
export interface StoredRecord {
  readonly command: NodeCommand;
  /** The verified signer, if there is one. */
  readonly by: string;
  /**
   * Maintenance ends early if its signer loses the required role. This is the expiry time of the
   * signer's key, or 0 if the key has been revoked.
   */
  readonly trustedUntilMs?: number | undefined;
  /** For a retirement, whether a new machine has since taken the name. */
  readonly isReplaced?: boolean | undefined;
}

/**
 * The newest maintenance command and the newest retirement of each node. It has no I/O or clock.
 */
export class RecordTable {
  readonly #slots = {
    maintenance: new Map<string, StoredRecord>(),
    retire: new Map<string, StoredRecord>(),
  };

  get all(): StoredRecord[] {
    return [...this.#slots.maintenance.values(), ...this.#slots.retire.values()];
  }

  get(action: 'maintenance' | 'retire', node: string): StoredRecord | undefined {
    return this.#slots[action].get(node);
  }

  /**
   * Classifies a command. A command is `outdated` if a newer one has superseded it or it is too old
   * to have any effect. When the table is full, commands older than all of its records are also
   * `outdated`, so that an evicted record cannot be replayed.
   */
  standingOf(command: NodeCommand, nowMs: number): 'new' | 'known' | 'outdated' {
    const slots = this.#slots[actionOf(command)];
    const stored = slots.get(command.node);
    if (stored?.command.id === command.id) return 'known';
    const isFull = slots.size >= maintenanceLimits.records;
    const rival = stored ?? (isFull ? oldestOf(slots) : undefined);
    // A retirement's date says which machine it means, so an earlier one never replaces it.
    const givesWay = stored && command.verb !== 'retire' && isPostdated(stored.command, nowMs);
    const isOutranked = rival !== undefined && !givesWay && byRank(command, rival.command) < 0;
    return isOutranked || isObsolete(command, nowMs) ? 'outdated' : 'new';
  }

  /** Replaces the node's record for the same action. Call `standingOf` first. */
  put(record: StoredRecord): void {
    const slots = this.#slots[actionOf(record.command)];
    slots.set(record.command.node, record);
    const evicted = slots.size > maintenanceLimits.records ? oldestOf(slots) : undefined;
    if (evicted !== undefined) slots.delete(evicted.command.node);
  }

  /** Removes obsolete records and returns whether there were any. */
  dropObsolete(nowMs: number): boolean {
    const obsolete = this.all.filter(({ command }) => isObsolete(command, nowMs));
    for (const { command } of obsolete) this.#slots.maintenance.delete(command.node);
    return obsolete.length > 0;
  }

  /** Returns the record in effect for a node. */
  effectOn(node: string, nowMs: number): NodeRecord | undefined {
    const retirement = this.get('retire', node);
    const retiredMs = retirement?.command.atMs ?? 0;
    if (retirement !== undefined && !retirement.isReplaced)
      return { type: 'retired', node, by: retirement.by, atMs: retiredMs };
    const { command, by = '', trustedUntilMs = Infinity } = this.get('maintenance', node) ?? {};
    // Maintenance that predates the retirement was meant for the old machine.
    if (command?.verb !== 'start' || command.atMs <= retiredMs) return undefined;
    const untilMs = Math.min(command.untilMs, trustedUntilMs);
    if (nowMs >= untilMs) return undefined;
    return { type: 'maintenance', node, by, atMs: command.atMs, untilMs, reason: command.reason };
  }

  /** At most one record for each node, sorted by name. */
  inEffect(nowMs: number): NodeRecord[] {
    const nodes = new Set(this.all.map(({ command }) => command.node));
    return [...nodes].sort(byCodePoint).flatMap((node) => this.effectOn(node, nowMs) ?? []);
  }
}

/**
 * Whether a command is dated so far ahead that it would outrank those that follow it. A node refuses
 * such a command. Maintenance that it stored while its clock was wrong gives way to the next command.
 */
export function isPostdated({ atMs }: NodeCommand, nowMs: number): boolean {
  return atMs - nowMs > commandLifetimeMs;
}

/**
 * A command is obsolete once it has expired, along with every command that it superseded. Until
 * then, it is kept to prevent those commands from being replayed.
 */
function isObsolete({ verb, atMs }: NodeCommand, nowMs: number): boolean {
  return verb !== 'retire' && nowMs > atMs + maintenanceLimits.durationMs;
}

function oldestOf(slots: ReadonlyMap<string, StoredRecord>): StoredRecord | undefined {
  return [...slots.values()].sort((one, other) => byRank(one.command, other.command))[0];
}

function byRank(one: NodeCommand, other: NodeCommand): number {
  return one.atMs - other.atMs || byCodePoint(one.id, other.id);
}
