/**
 * A maintenance or retirement that is in effect for a node. Times are in milliseconds since the
 * epoch. See docs/guides/maintenance.md.
 */
export type NodeRecord = {
  readonly node: string;
  /** The operator who signed it. */
  readonly by: string;
  readonly atMs: number;
} & (
  | { readonly type: 'maintenance'; readonly untilMs: number; readonly reason?: string | undefined }
  | { readonly type: 'retired' }
);

/** What the plugins of a retired node have said about stopping what they run. */
export interface RetirementReport {
  readonly notes: readonly string[];
  /** Why something may still be running. */
  readonly problems: readonly string[];
}

/** How long the plugins of a retired node may take to stop what they run. */
export const retireLimitMs = 900_000;
