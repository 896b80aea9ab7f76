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
