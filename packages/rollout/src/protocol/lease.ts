import type { LockMessage } from './messages.js';

/** A rollout that has been silent for this long loses its locks. It renews them three times as often. */
export const lockLimitMs = 30_000;

/** Which rollout a node obeys. A free lock is only a token. */
export interface Lock {
  /** A random text that changes whenever the lock is taken or freed. A request must contain it, so recorded requests fail. */
  readonly token: string;
  readonly owner?: Owner;
}

interface Owner
  extends Pick<LockMessage, 'rollout' | 'isCatchUp' | 'seq' | 'coordinator' | 'version'> {
  readonly renewedMs: number;
}

interface Moment {
  readonly nowMs: number;
  readonly newToken: string;
}

/** The lock after a message, and whether its sender has it now. An order takes the lock of a catch-up, but never that of an order. */
export function lockAfter(
  old: Lock,
  { token, rollout, isCatchUp, seq, coordinator, version }: Omit<Owner, 'renewedMs'> & Lock,
  { nowMs, newToken }: Moment,
): { readonly isMine: boolean; readonly lock: Lock } {
  const lock = lockNow(old, { nowMs, newToken });
  const { owner } = lock;
  const isSame = owner?.rollout === rollout;
  const isFree = owner === undefined || (owner.isCatchUp && !isCatchUp);
  const isMine = owner !== undefined && isSame ? seq > owner.seq : isFree && token === lock.token;
  if (!isMine) return { isMine, lock };
  const newOwner = { rollout, isCatchUp, seq, coordinator, version, renewedMs: nowMs };
  return { isMine, lock: { token: isSame ? lock.token : newToken, owner: newOwner } };
}

/** The lock without an owner that has been silent for too long. */
export function lockNow(lock: Lock, { nowMs, newToken }: Moment): Lock {
  const isOver = lock.owner !== undefined && nowMs - lock.owner.renewedMs > lockLimitMs;
  return isOver ? { token: newToken } : lock;
}
