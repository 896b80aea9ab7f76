// See docs/internals/protocol/rollouts.md, "Expired signers".

/** A period during which the plugin ran on this node, in milliseconds since the epoch. */
export interface Period {
  readonly fromMs: number;
  readonly toMs: number;
}

/**
 * How long a node must have been running before we assume that it has fetched any specs that it
 * missed, and that any rollout in progress has finished.
 */
const catchUpMs = 3_600_000;

/**
 * The facts used to judge an expired signature. The node knows all of them firsthand, except for
 * `signedMs`, which the signer claims.
 */
export interface ExpiryFacts {
  /**
   * Whether the signature belongs to a spec that is starting now, to a committed spec, or to an
   * enclosed `original` or `undoes`.
   */
  readonly use: 'new' | 'committed' | 'evidence';
  readonly signedMs: number;
  /** When the signer's certificate or key expires. */
  readonly expiresMs: number;
  readonly nowMs: number;
  /** Whether the node has accepted this signed text before. */
  readonly isKnown: boolean;
  /** Whether the spec could grant someone access. */
  readonly isSensitive: boolean;
  /** Whether the node has no spec yet for this resource or an overlapping one. */
  readonly isFirst: boolean;
  /** Whether the spec selects this node and the node has the resource. */
  readonly isTarget: boolean;
  readonly isRollback: boolean;
  readonly presence: readonly Period[];
}

/**
 * Whether to still honor a signature that was valid at its claimed signing time. Anyone with an
 * expired key can backdate a spec, so a node believes the claimed time only if it had no
 * opportunity to see the spec before the key expired.
 */
export function isStillValid(facts: ExpiryFacts): boolean {
  const { use, signedMs, expiresMs, nowMs, isTarget, presence } = facts;
  if (nowMs < expiresMs) return true;
  if (use === 'new') return false;
  // Never accept a sensitive spec after its signer has expired, except as evidence that this node
  // has already seen. Otherwise, an admin could get a change admitted, abandon it, and commit it
  // long after their key expired.
  if (facts.isSensitive) return use === 'evidence' && facts.isKnown;
  if (facts.isKnown) return true;
  if (facts.isFirst) return true;
  // Be more lenient on nodes that are not targets. They only learn of a rollout after it finishes,
  // and may never see a spec that was quickly replaced.
  if (!isTarget && (use === 'evidence' ? facts.isRollback : nowMs < expiresMs + catchUpMs))
    return true;
  const wasAway = !presence.some(({ fromMs, toMs }) => fromMs <= signedMs && signedMs <= toMs);
  // For evidence, only count the time until the signer expired. Anti-entropy replicates only the
  // newest specs, so a node may first see an older spec as evidence, long after coming back online.
  const untilMs = use === 'evidence' ? expiresMs : nowMs;
  return wasAway && presentMs(presence, signedMs, untilMs) < catchUpMs;
}

function presentMs(presence: readonly Period[], sinceMs: number, untilMs: number): number {
  return presence
    .map(({ fromMs, toMs }) => Math.max(0, Math.min(toMs, untilMs) - Math.max(fromMs, sinceMs)))
    .reduce((sum, ms) => sum + ms, 0);
}
