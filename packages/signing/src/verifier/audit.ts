import type { Subject } from '../commands/signed-command.js';
import type { Verdict } from '../trust/verify-command.js';
import { isOptionalNumber, isOptionalString, isString, parseObject } from './json.js';

const results = ['accepted', 'refused', 'tolerated', 'succeeded', 'failed'] as const;

/** A line of the audit log. */
export interface AuditRecord extends Subject, Pick<Verdict, 'signer' | 'key'> {
  /** An RFC 3339 timestamp from the node's clock. */
  readonly time: string;
  readonly node: string;
  /**
   * Before execution, the result is `accepted`, `refused`, or `tolerated` (if `signatures: require`
   * would have refused). After execution, it is `succeeded` or `failed`.
   */
  readonly result: (typeof results)[number];
  readonly reason?: string | undefined;
  /**
   * The exact signed text. It and the base64 `signature` are truncated if no operator signed them.
   */
  readonly command: string;
  readonly signature: string;
  /** The number of refusals omitted before this record due to rate limiting. */
  readonly skipped?: number | undefined;
}

/** Parses an untrusted line of an audit log. Returns undefined if it is not a valid record. */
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

/** An entry to write to the audit log, describing what happened to the signed command in `text`. */
export type AuditEntry = Omit<
  AuditRecord,
  'time' | 'node' | 'command' | 'signature' | 'skipped'
> & {
  readonly text: string;
};

/**
 * Truncates a resource name to 500 characters for an audit record. The command still contains the
 * full name.
 */
export const recordedResource = (resource: string): string => resource.slice(0, 500);
