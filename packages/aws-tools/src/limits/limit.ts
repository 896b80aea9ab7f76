import type { OperationError } from '@tserf/core/internal';
import type { Quota, QuotaSource } from '../api/quotas.js';

export const limitServices = ['ec2', 'vpc', 'ebs', 'autoscaling'] as const;
export type LimitService = (typeof limitServices)[number];

/** How much of something an account may have in a region, and has. */
export interface Limit {
  readonly service: LimitService;
  /** AWS's code of the quota. */
  readonly code: string;
  readonly name: string;
  /** `undefined` if AWS does not tell. */
  readonly value: number | undefined;
  readonly used: number | undefined;
  /** Where the value comes from: the account's own quota, AWS's default, or the attributes of the account. */
  readonly source: QuotaSource | undefined;
}

/** What one source has found out, by the code of the quota. */
export interface LimitFacts {
  readonly quotas?: ReadonlyMap<string, Quota>;
  readonly used?: Readonly<Record<string, number>>;
  /** Why something is missing. */
  readonly problem?: OperationError | undefined;
}

/** How much of the limit is in use, in whole percent; `undefined` if that is unknown. */
export function percentUsed({ value, used }: Pick<Limit, 'value' | 'used'>): number | undefined {
  if (value === undefined || used === undefined) return undefined;
  if (value === 0) return used === 0 ? 0 : 100;
  // Rounded down, so that 100 % means that nothing is left.
  return Math.floor((used / value) * 100);
}
