/**
 * How the protocol's parameters scale with the cluster size (protocol/membership §24).
 * `memberCount` includes dead and left members.
 */

/**
 * Returns how many times a broadcast is sent. For an empty list the result is 0, but the message is
 * still sent once. Below ten members, this exceeds the formula in protocol/membership §24. It
 * allows one transmission per other member, capped at the limit for a cluster of ten.
 */
export function retransmitLimit(retransmitMult: number, memberCount: number): number {
  // `Math.log10` is exact for powers of ten, unlike a quotient of natural logarithms.
  const byFormula = retransmitMult * Math.ceil(Math.log10(memberCount + 1));
  return Math.max(byFormula, Math.min(memberCount - 1, 2 * retransmitMult));
}

/** The minimum suspicion timeout in milliseconds. It doesn't depend on this node's health score. */
export function suspicionMinMs(
  suspicionMult: number,
  memberCount: number,
  probeIntervalMs: number,
): number {
  const nodeScale = Math.max(1, Math.log10(Math.max(1, memberCount)));
  return (suspicionMult * Math.floor(1_000 * nodeScale) * probeIntervalMs) / 1_000;
}

/**
 * The number of confirmations that reduce a suspicion timeout to its minimum. It is 0 in small
 * clusters.
 */
export function confirmationsWanted(suspicionMult: number, memberCount: number): number {
  const wanted = suspicionMult - 2;
  return memberCount - 2 < wanted ? 0 : Math.max(0, wanted);
}

/**
 * The interval between push/pulls. It grows above 32 members, to limit the cluster-wide push/pull
 * rate.
 */
export function pushPullDelayMs(intervalMs: number, memberCount: number): number {
  const threshold = 32;
  if (memberCount <= threshold) return intervalMs;
  return intervalMs * (Math.ceil(Math.log2(memberCount) - Math.log2(threshold)) + 1);
}
