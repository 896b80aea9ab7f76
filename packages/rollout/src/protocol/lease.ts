import type { LeaseMessage } from './messages.js';

/** A rollout that has been silent for this long loses its leases. It renews them three times as often. */
export const leaseTtlMs = 30_000;

/** Which rollout a node obeys. A free lease is only a token. */
export interface Lease {
  /** A random text that changes whenever the lease is taken or freed. A request must contain it, so recorded requests fail. */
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

/** The lease after a message, and whether its sender has it now. A spec takes the lease of a reconciliation, but never that of a spec. */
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

/** The lease without an owner that has been silent for too long. */
export function leaseNow(lease: Lease, { nowMs, newToken }: Moment): Lease {
  const isOver = lease.owner !== undefined && nowMs - lease.owner.renewedMs > leaseTtlMs;
  return isOver ? { fencingToken: newToken } : lease;
}
