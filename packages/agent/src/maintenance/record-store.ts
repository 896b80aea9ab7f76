import { mkdir, readFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { createMutex, errorCode, replaceFile } from '@tserf/core/internal';
import type { NodeRecord } from '../node/node-record.js';
import { type AgentClock, realClock } from '../system/clock.js';
import type { Log } from '../system/log/log-record.js';
import { reasonOf } from '../system/reason-of.js';
import { parseNodeCommand } from './command.js';
import { RecordTable, type StoredRecord } from './record-table.js';

/** The file that backs a record store. */
export interface RecordFile {
  readonly path: string;
  /** Resolves to undefined if the file doesn't exist. */
  read(): Promise<string | undefined>;
  write(text: string): Promise<void>;
}

interface SavedRecords {
  readonly firstStartMs: number;
  readonly records: readonly (Omit<StoredRecord, 'command'> & { readonly text: string })[];
}

export function recordFile(path: string): RecordFile {
  return {
    path,
    read: () =>
      readFile(path, 'utf8').catch((error) => {
        if (errorCode(error) !== 'ENOENT' && errorCode(error) !== 'ENOTDIR') throw error;
        return undefined;
      }),
    async write(text) {
      await mkdir(dirname(path), { recursive: true, mode: 0o700 });
      await replaceFile(path, text, 0o600);
    },
  };
}

/** This node's records, persisted on disk. */
export class RecordStore {
  readonly table = new RecordTable();
  readonly #self: string;
  readonly #clock: AgentClock;
  readonly #file: RecordFile;
  readonly #withLock = createMutex();
  /**
   * When this machine first ran under its node name. A retirement dated before this time was meant
   * for a previous machine.
   */
  #firstStartMs: number;
  #savedText: string | undefined;

  /** Never rejects, because lost records can be recovered from other members. */
  static async open(
    self: string,
    file: RecordFile,
    log: Log,
    clock = realClock,
  ): Promise<RecordStore> {
    const store = new RecordStore(self, file, clock);
    try {
      store.#restore(await file.read());
    } catch (error) {
      log('WARN', `agent: Ignoring the maintenance records in ${file.path}: ${reasonOf(error)}`);
    }
    return store;
  }

  private constructor(self: string, file: RecordFile, clock: AgentClock) {
    this.#self = self;
    this.#clock = clock;
    this.#firstStartMs = clock.clockMs();
    this.#file = file;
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

  effectOn(node: string): NodeRecord | undefined {
    return this.table.effectOn(node, this.#clock.clockMs());
  }

  /**
   * Stores a record, which takes effect immediately. For this node's own retirement, `isReplaced`
   * is computed locally instead of being taken from other members, because only this node knows
   * whether the retirement refers to this machine.
   */
  put(record: StoredRecord): void {
    const { verb, node, atMs } = record.command;
    const isOwnRetirement = verb === 'retire' && node === this.#self;
    this.table.put(isOwnRetirement ? { ...record, isReplaced: atMs < this.#firstStartMs } : record);
  }

  /** Writes the file if anything has changed. Resolves to the reason if that fails. */
  save(): Promise<string | undefined> {
    return this.#withLock(async () => {
      const records = this.table.all.map(({ command, ...rest }) => ({
        text: command.text,
        ...rest,
      }));
      const saved: SavedRecords = { firstStartMs: this.#firstStartMs, records };
      const text = JSON.stringify(saved);
      try {
        if (text !== this.#savedText) await this.#file.write(text);
        this.#savedText = text;
        return undefined;
      } catch (error) {
        return `cannot write ${this.path}: ${reasonOf(error)}`;
      }
    });
  }

  #restore(text: string | undefined): void {
    if (text === undefined) return;
    const { firstStartMs, records }: SavedRecords = JSON.parse(text);
    if (!Number.isInteger(firstStartMs)) throw new Error('the file is corrupt');
    this.#firstStartMs = firstStartMs;
    for (const { text: signed, ...rest } of records) {
      const command = parseNodeCommand(signed);
      if (command !== undefined) this.table.put({ ...rest, command });
    }
    this.#savedText = text;
  }
}
