import type { OperationError } from '@tserf/core/internal';
import type { Quota, QuotaSource } from '../api/quotas.js';

export const limitServices = ['ec2', 'vpc', 'ebs', 'autoscaling'] as const;
export type LimitService = (typeof limitServices)[number];

/** An account's quota in a region, and its current usage. */
export interface Limit {
  readonly service: LimitService;
  /** The Service Quotas code. */
  readonly code: string;
  readonly name: string;
  /** `undefined` if AWS doesn't report the quota. */
  readonly value: number | undefined;
  readonly used: number | undefined;
  /** Where the value comes from: the applied quota, the AWS default or the account attributes. */
  readonly source: QuotaSource | undefined;
}

/** The results from one data source, keyed by quota code. */
export interface LimitFacts {
  readonly quotas?: ReadonlyMap<string, Quota>;
  readonly used?: Readonly<Record<string, number>>;
  /** Why the results are incomplete. */
  readonly problem?: OperationError | undefined;
}

/** Returns the quota's usage as a whole percentage, or `undefined` if it is unknown. */
export function percentUsed({ value, used }: Pick<Limit, 'value' | 'used'>): number | undefined {
  if (value === undefined || used === undefined) return undefined;
  if (value === 0) return used === 0 ? 0 : 100;
  // Round down, so that 100% means that the quota is exhausted.
  return Math.floor((used / value) * 100);
}
