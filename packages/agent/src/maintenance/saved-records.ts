// Every agent loads this file, so it validates without Zod.

import { type StateFormat, validEntries } from '../state/format.js';
import { parseNodeCommand } from './command.js';
import type { StoredRecord } from './record-table.js';

type SavedRecord = Omit<StoredRecord, 'command'> & { readonly text: string };

export interface SavedRecords {
  readonly firstStartMs: number;
  /** See `RecordStore.isRetiring`. */
  readonly isRetiring?: boolean;
  readonly records: readonly SavedRecord[];
}

/** The first start of a machine whose file was unreadable. It precedes every retirement. */
export const unknownStartMs = 0;

/** A cache, because other members restore lost records. */
export const recordsFormat: StateFormat<SavedRecords | undefined> = {
  version: 1,
  kind: 'cache',
  schema: { parse: parseRecords },
  empty: undefined,
  fallback: { firstStartMs: unknownStartMs, records: [] },
  salvage(data) {
    const { records, ...rest } = Object(data);
    return parseRecords({ ...rest, records: validEntries({ parse: parseRecord }, records) });
  },
};

function parseRecords(data: unknown): SavedRecords {
  const { firstStartMs, records, isRetiring } = Object(data);
  if (!Number.isInteger(firstStartMs) || !Array.isArray(records))
    throw new TypeError('invalid records');
  return {
    firstStartMs,
    records: records.map(parseRecord),
    ...(isRetiring === true && { isRetiring }),
  };
}

function parseRecord(data: unknown): SavedRecord {
  const { text, by, trustedUntilMs, isReplaced } = Object(data);
  const isValid =
    typeof text === 'string' &&
    parseNodeCommand(text) !== undefined &&
    typeof by === 'string' &&
    typeof (trustedUntilMs ?? 0) === 'number' &&
    typeof (isReplaced ?? false) === 'boolean';
  if (!isValid) throw new TypeError('invalid record');
  return { text, by, trustedUntilMs, isReplaced };
}
