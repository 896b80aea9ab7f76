/** Something that an agent has seen, as it is stored. Fields may be added, but none removed. */
export interface RecordedEntry {
  readonly id: string;
  /** Milliseconds since the epoch. */
  readonly at: number;
  readonly kind: 'node' | 'event' | 'query';
  readonly type:
    | 'started'
    | 'joined'
    | 'returned'
    | 'left'
    | 'failed'
    | 'removed'
    | 'tags'
    /** A service's check on some nodes. */
    | 'down'
    | 'up'
    /** A service in the whole cluster. */
    | 'outage'
    | 'outage-ended'
    | 'warning'
    | 'resolved'
    | 'sent'
    | 'received'
    | 'dropped';
  /** The service, warning, event or query. */
  readonly name?: string | undefined;
  readonly nodes: string[];
  readonly by?: string | undefined;
  /** Details for people, by label. */
  readonly facts: Record<string, string>;
  /** The beginning of a payload. */
  readonly output?: string | undefined;
}

/** An entry before it is recorded. */
export type EntryFields = Pick<RecordedEntry, 'kind' | 'type'> & Partial<Omit<RecordedEntry, 'id'>>;

/** IDs sort chronologically as text. */
export function entryId(at: number, unique: string): string {
  return `${String(Math.round(at)).padStart(13, '0')}-${unique}`;
}
