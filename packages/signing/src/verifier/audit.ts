import type { Subject } from '../commands/signed-command.js';
import type { Verdict } from '../trust/verify-command.js';
import { isOptionalNumber, isOptionalString, isString, parseObject } from './json.js';

const results = ['accepted', 'refused', 'tolerated', 'succeeded', 'failed'] as const;

/** A line of the audit log. */
export interface AuditRecord extends Subject, Pick<Verdict, 'signer' | 'key'> {
  /** By the clock of the node, in the form of RFC 3339. */
  readonly time: string;
  readonly node: string;
  /**
   * Before anything is done: `accepted`, `refused`, or `tolerated` where `signatures: require` would refuse. Afterwards: `succeeded` or
   * `failed`.
   */
  readonly result: (typeof results)[number];
  readonly reason?: string | undefined;
  /** The exact text that was signed, and its signature in base64. They are shortened if no operator has signed them. */
  readonly command: string;
  readonly signature: string;
  /** How many refusals were left out before this record, because there were too many. */
  readonly skipped?: number | undefined;
}

/** Parses a line of an audit log, which may contain anything. Undefined if it is not a record. */
export function parseAuditRecord(line: string): AuditRecord | undefined {
  const record = parseObject(line);
  if (record === undefined) return undefined;
  const { time, node, action, resource, command, signature, signer, key, reason } = record;
  const isValid =
    [time, node, action, resource, command, signature].every(isString) &&
    [signer, key, reason].every(isOptionalString) &&
    isOptionalNumber(record['skipped']) &&
    results.some((result) => result === record['result']);
  return isValid ? (record as unknown as AuditRecord) : undefined;
}

/** What happened to the signed command `text`. */
export type AuditEntry = Omit<
  AuditRecord,
  'time' | 'node' | 'command' | 'signature' | 'skipped'
> & {
  readonly text: string;
};

/** The `resource` of a record. The command has all of a long one. */
export const recordedResource = (resource: string): string => resource.slice(0, 500);
