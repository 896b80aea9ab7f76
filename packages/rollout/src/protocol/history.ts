import { openEnum, z } from '@tserf/agent/plugin';
import {
  idSchema,
  nameSchema,
  nodeSampleSchema,
  reasonSchema,
  resourceSchema,
  versionNameSchema,
} from './limits.js';

export const rolloutActionSchema = z.enum(['update', 'rollback', 'restart', 'start']);

export type RolloutAction = z.output<typeof rolloutActionSchema>;

/** Maximum length of an entry's `title`. */
export const titleLimit = 200;

/**
 * A finished rollout, reconciliation or removal, for `tserf history`. Times are milliseconds since
 * the epoch.
 */
export const historyEntrySchema = z.object({
  id: idSchema,
  resource: resourceSchema,
  /** `remove` keeps the resource's data, and `purge` deletes it too. */
  action: openEnum(
    [...rolloutActionSchema.options, 'reconcile', 'stop', 'forget', 'remove', 'purge', 'unknown'],
    'unknown',
  ),
  /** Absent unless the action is `update`, `rollback` or `reconcile`. */
  version: versionNameSchema.optional(),
  /** For an auxiliary resource, the command that changed it, such as `secret set shop TOKEN`. */
  title: z.string().max(titleLimit).optional(),
  by: nameSchema,
  /** For a reconciliation or a removal, the node itself. */
  coordinator: nameSchema,
  beganMs: z.number(),
  endedMs: z.number(),
  /**
   * `incomplete` means that the change is in effect, but not on all live targets. `unknown` stands
   * for a result, or an action, that a newer version has added.
   */
  result: openEnum(
    ['succeeded', 'incomplete', 'failed', 'canceled', 'interrupted', 'unknown'],
    'unknown',
  ),
  reason: reasonSchema.optional(),
  /** The nodes that now have the version or, without a success, those on which it didn't work. */
  nodes: nodeSampleSchema,
});

/** A finished rollout or reconciliation. Times are milliseconds since the epoch. */
export type HistoryEntry = Readonly<z.output<typeof historyEntrySchema>>;

/**
 * The history is split into two logs that are compared separately, because all targets store the
 * same rollout entries, whereas reconciliations and removals differ on each node.
 */
export const historyLogSchema = z.enum(['rollouts', 'reconciliations']);

export type HistoryLog = z.output<typeof historyLogSchema>;

const digest = z.string().max(64).optional();

/** A digest of each non-empty log. It is equal on members that store the same entries. */
export const historyDigestsSchema = z.object({ rollouts: digest, reconciliations: digest });

export type HistoryDigests = Readonly<z.output<typeof historyDigestsSchema>>;

/** Whether a rollout with this result has committed its spec, or finished its restart. */
export function isInEffect(result: HistoryEntry['result'] | undefined): boolean {
  return result === 'succeeded' || result === 'incomplete';
}

/**
 * Returns the ID of an entry that stands in for a result: that of a rollout whose targets have lost
 * their coordinator, or that of a stop which is under way.
 */
export function provisionalId(rollout: string): string {
  return `${rollout}-provisional`;
}

/** Drops the provisional entries of rollouts whose coordinator has reported a result after all. */
export function withoutCorrected(entries: readonly HistoryEntry[]): HistoryEntry[] {
  const corrected = new Set(entries.map(({ id }) => provisionalId(id)));
  return entries.filter(({ id }) => !corrected.has(id));
}

/** Whether an action is carried out by a rollout. */
export function isRolloutAction(action: HistoryEntry['action']): action is RolloutAction {
  return rolloutActionSchema.options.some((each) => each === action);
}

export function logOf({ action }: HistoryEntry): HistoryLog {
  return ['reconcile', 'remove', 'purge'].includes(action) ? 'reconciliations' : 'rollouts';
}

/**
 * Returns the command that manages the entry's resource. The events that announce the entry are
 * named after this command.
 */
export function commandOf({ title }: HistoryEntry, kind: { readonly command: string }): string {
  return title?.split(' ')[0] ?? kind.command;
}

/**
 * Returns the reason without its node name prefix, for use in a line that already names the node,
 * such as "failed on web-1".
 */
export function briefReason({ reason, nodes }: HistoryEntry): string | undefined {
  const prefix = `${nodes.names[0]}: `;
  return nodes.count === 1 && reason?.startsWith(prefix) ? reason.slice(prefix.length) : reason;
}
