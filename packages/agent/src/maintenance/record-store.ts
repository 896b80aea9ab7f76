import type { NodeRecord } from '../node/node-record.js';
import type { StateFile } from '../state/state-file.js';
import { type AgentClock, realClock } from '../system/clock.js';
import { reasonOf } from '../system/reason-of.js';
import { parseNodeCommand } from './command.js';
import { RecordTable, type StoredRecord } from './record-table.js';
import { type SavedRecords, unknownStartMs } from './saved-records.js';

type RecordFile = Pick<StateFile<SavedRecords | undefined>, 'path' | 'value' | 'write'>;

/** This node's records, persisted on disk. */
export class RecordStore {
  readonly table = new RecordTable();
  readonly #self: string;
  readonly #clock: AgentClock;
  readonly #file: RecordFile;
  /**
   * When this machine first ran under its node name. A retirement dated before this time was meant
   * for a previous machine.
   */
  #firstStartMs: number;
  #hasFinishedRetiring = false;
  /** The latest write, unless it has failed. */
  #written: { readonly json: string; readonly done: Promise<void> } | undefined;

  constructor(self: string, file: RecordFile, clock = realClock) {
    this.#self = self;
    this.#file = file;
    this.#clock = clock;
    this.#firstStartMs = clock.clockMs();
    const saved = file.value;
    if (saved === undefined) return;
    this.#firstStartMs = saved.firstStartMs;
    for (const { text, ...rest } of saved.records) {
      const command = parseNodeCommand(text);
      if (command !== undefined) this.table.put({ ...rest, command });
    }
    this.#hasFinishedRetiring = this.own?.type === 'retired' && !saved.isRetiring;
    this.#written = { json: JSON.stringify(saved), done: Promise.resolve() };
  }

  get path(): string {
    return this.#file.path;
  }

  get firstStartMs(): number {
    return this.#firstStartMs;
  }

  /** The record in effect for this node. */
  get own(): NodeRecord | undefined {
    return this.effectOn(this.#self);
  }

  /** Whether this node is retired, but its plugins have yet to stop what they run. */
  get isRetiring(): boolean {
    return this.own?.type === 'retired' && !this.#hasFinishedRetiring;
  }

  finishRetiring(): void {
    this.#hasFinishedRetiring = true;
  }

  effectOn(node: string): NodeRecord | undefined {
    return this.table.effectOn(node, this.#clock.clockMs());
  }

  /**
   * Stores a record, which takes effect immediately. For this node's own retirement, `isReplaced`
   * is computed locally instead of being taken from other members, because only this node knows
   * whether the retirement refers to this machine. If it no longer knows, it relies on what it told
   * the other members earlier.
   */
  put(record: StoredRecord): void {
    const { verb, node, atMs } = record.command;
    const isOwnRetirement = verb === 'retire' && node === this.#self;
    const canDecide = isOwnRetirement && this.#firstStartMs !== unknownStartMs;
    this.table.put(canDecide ? { ...record, isReplaced: atMs < this.#firstStartMs } : record);
  }

  /** Writes the file if anything has changed. Resolves to the reason if that fails. */
  async save(): Promise<string | undefined> {
    const records = this.table.all.map(({ command, ...rest }) => ({ text: command.text, ...rest }));
    const { firstStartMs, isRetiring } = this;
    const saved = { firstStartMs, records, ...(isRetiring && { isRetiring }) };
    const json = JSON.stringify(saved);
    if (this.#written?.json !== json) this.#written = { json, done: this.#file.write(saved) };
    try {
      await this.#written.done;
      return undefined;
    } catch (error) {
      this.#written = undefined;
      return `cannot write ${this.path}: ${reasonOf(error)}`;
    }
  }
}
