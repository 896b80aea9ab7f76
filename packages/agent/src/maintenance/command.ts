// The signed commands `maintenance` and `retire`. Every agent loads this file, so it does without Zod.

import { createHash } from 'node:crypto';
import { joinSignedText, parseCommand, splitSignedText } from '@tserf/signing';

/** The tag in which a node says until when it is in maintenance. It is for people and templates: tserf itself relies on the records. */
export const maintenanceTag = 'maintenance';

export const maintenanceLimits = {
  /** The longest maintenance. A command that is older than this has no effect anymore. */
  durationMs: 30 * 24 * 3_600_000,
  reasonLength: 200,
  nameLength: 512,
  /** Of a command with its signature. An RSA certificate needs half of it. */
  textBytes: 8_000,
  /** The number of nodes with a record, separately for maintenance and retirement. */
  records: 1_000,
};

/** What an operator asks for. */
type NodeChange =
  | { readonly verb: 'start'; readonly untilMs: number; readonly reason?: string | undefined }
  | { readonly verb: 'end' }
  | { readonly verb: 'retire' };

/** A parsed command. That says nothing about its signature. */
export type NodeCommand = NodeChange & {
  /** A hash of what was signed. */
  readonly id: string;
  readonly text: string;
  readonly node: string;
  readonly atMs: number;
  readonly allowDowntime: boolean;
  /** Who claims to have issued it. */
  readonly claimedBy: string;
};

/** The action of a command. Its signer needs the role `ACTION.NODE@tserf`. */
export function actionOf({ verb }: Pick<NodeChange, 'verb'>): 'maintenance' | 'retire' {
  return verb === 'retire' ? 'retire' : 'maintenance';
}

/** Undefined if the text, which may be anything, is not such a command. */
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

/** Such as `2030-01-01T12:00:00Z`. */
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
