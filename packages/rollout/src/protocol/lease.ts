import type { LeaseMessage } from './messages.js';

/** A rollout that has been silent for this long loses its leases. It renews them three times as often. */
export const leaseTtlMs = 30_000;

/** The right of one rollout to change a resource on a node. A free lease has only a fencing token. */
export interface Lease {
  /** Changes whenever the lease is acquired or released. A message must contain it, so replayed messages fail. */
  readonly fencingToken: string;
  readonly owner?: Owner;
}

interface Owner
  extends Pick<LeaseMessage, 'rollout' | 'isReconcile' | 'seq' | 'coordinator' | 'version'> {
  readonly renewedMs: number;
}

interface Moment {
  readonly nowMs: number;
  readonly newToken: string;
}

/**
 * The lease after a message, and whether its sender now holds it. An operator's rollout preempts a reconciliation, and nothing else
 * does.
 */
export function leaseAfter(
  old: Lease,
  {
    fencingToken,
    rollout,
    isReconcile,
    seq,
    coordinator,
    version,
  }: Omit<Owner, 'renewedMs'> & Lease,
  { nowMs, newToken }: Moment,
): { readonly holdsLease: boolean; readonly lease: Lease } {
  const lease = leaseNow(old, { nowMs, newToken });
  const { owner } = lease;
  const isSame = owner?.rollout === rollout;
  const isFree = owner === undefined || (owner.isReconcile && !isReconcile);
  const holdsLease =
    owner !== undefined && isSame ? seq > owner.seq : isFree && fencingToken === lease.fencingToken;
  if (!holdsLease) return { holdsLease, lease };
  const newOwner = { rollout, isReconcile, seq, coordinator, version, renewedMs: nowMs };
  return {
    holdsLease,
    lease: { fencingToken: isSame ? lease.fencingToken : newToken, owner: newOwner },
  };
}

/** The lease at this moment: free, if it has expired. */
export function leaseNow(lease: Lease, { nowMs, newToken }: Moment): Lease {
  const isOver = lease.owner !== undefined && nowMs - lease.owner.renewedMs > leaseTtlMs;
  return isOver ? { fencingToken: newToken } : lease;
}
