// The signed `maintenance` and `retire` commands. Every agent loads this file, so it avoids zod.

import { createHash } from 'node:crypto';
import { joinSignedText, parseCommand, splitSignedText } from '@tserf/signing';

/**
 * The tag in which a node publishes when its maintenance ends. It is informational, for people and
 * templates; tserf itself relies on the records.
 */
export const maintenanceTag = 'maintenance';

export const maintenanceLimits = {
  /**
   * Maximum duration of a maintenance window. Commands older than this no longer have any effect.
   */
  durationMs: 30 * 24 * 3_600_000,
  reasonLength: 200,
  nameLength: 512,
  /**
   * Maximum size of a command, including its signature. An RSA certificate takes up about half of
   * this.
   */
  textBytes: 8_000,
  /** Maximum number of nodes with a record, counted separately for maintenance and retirement. */
  records: 1_000,
};

/** The change that an operator requests. */
type NodeChange =
  | { readonly verb: 'start'; readonly untilMs: number; readonly reason?: string | undefined }
  | { readonly verb: 'end' }
  | { readonly verb: 'retire' };

/** A parsed command whose signature has not necessarily been verified. */
export type NodeCommand = NodeChange & {
  /** A hash of what was signed. */
  readonly id: string;
  readonly text: string;
  readonly node: string;
  readonly atMs: number;
  readonly allowDowntime: boolean;
  /** The claimed issuer, which is unverified. */
  readonly claimedBy: string;
};

/** The action of a command. Its signer needs the role `ACTION.NODE@tserf`. */
export function actionOf({ verb }: Pick<NodeChange, 'verb'>): 'maintenance' | 'retire' {
  return verb === 'retire' ? 'retire' : 'maintenance';
}

/** Parses untrusted text. Returns undefined if it is not a maintenance or retire command. */
export function parseNodeCommand(given: string): NodeCommand | undefined {
  if (Buffer.byteLength(given) > maintenanceLimits.textBytes) return undefined;
  const { json, signature } = splitSignedText(given);
  const fields = parseCommand(json);
  const change = fields && changeOf(fields);
  if (fields === undefined || change === undefined) return undefined;
  const { action, resource: node, atMs, by } = fields;
  if (action !== actionOf(change) || !isText(node, maintenanceLimits.nameLength)) return undefined;
  return {
    ...change,
    id: createHash('sha256').update(json).digest('base64url').slice(0, 22),
    text: joinSignedText(json, signature),
    node,
    atMs,
    allowDowntime: fields['allowDowntime'] === true,
    claimedBy: isText(by, maintenanceLimits.nameLength) ? by : 'unknown',
  };
}

/** Formats a time without milliseconds, such as `2030-01-01T12:00:00Z`. */
export function shortTime(atMs: number): string {
  return new Date(atMs).toISOString().replace(/\.\d+/, '');
}

function changeOf(
  fields: Readonly<Record<string, unknown>> & { readonly atMs: number },
): NodeChange | undefined {
  const { verb, untilMs, reason, atMs } = fields;
  if (verb === 'end' || verb === 'retire') return { verb };
  if (verb !== 'start' || typeof untilMs !== 'number' || !Number.isInteger(untilMs))
    return undefined;
  if (untilMs <= atMs || untilMs - atMs > maintenanceLimits.durationMs) return undefined;
  if (reason !== undefined && !isText(reason, maintenanceLimits.reasonLength)) return undefined;
  return { verb, untilMs, reason };
}

function isText(value: unknown, limit: number): value is string {
  return typeof value === 'string' && value !== '' && value.length <= limit;
}
