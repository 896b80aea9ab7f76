import type { Subject } from '../commands/signed-command.js';
import type { Verdict } from '../trust/verify-command.js';

/** A line of the audit log. */
export interface AuditRecord extends Subject, Pick<Verdict, 'signer' | 'key'> {
  /** By the clock of the node, in the form of RFC 3339. */
  readonly time: string;
  readonly node: string;
  /**
   * Before anything is done: `accepted`, `refused`, or `tolerated` where `signatures: require` would refuse. Afterwards: `succeeded` or
   * `failed`.
   */
  readonly result: 'accepted' | 'refused' | 'tolerated' | 'succeeded' | 'failed';
  readonly reason?: string | undefined;
  /** The exact text that was signed, and its signature in base64. They are shortened if no operator has signed them. */
  readonly command: string;
  readonly signature: string;
  /** How many refusals were left out before this record, because there were too many. */
  readonly skipped?: number | undefined;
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

/** The answer of a node to `auditQuery`. */
export interface AuditPage {
  /** The next bytes of the audit log, in base64. Empty at its end. */
  readonly bytes: string;
  /** Changes when the log is rotated. */
  readonly inode?: number;
  readonly problem?: string;
}

/** The command to read the log. It needs a signature, because the log contains the commands of `exec`. */
export const auditSubject = { action: 'audit', resource: '' } as const;
