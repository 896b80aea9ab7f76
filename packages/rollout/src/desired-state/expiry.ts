// See docs/internals/protocol/rollouts.md, "Expired signers".

/** A time during which the plugin ran on this node, in milliseconds since the epoch. */
export interface Period {
  readonly fromMs: number;
  readonly toMs: number;
}

/** A node that has run for this long has fetched the specs that it missed. A rollout that is running has ended by then. */
const catchUpMs = 3_600_000;

/** What a node knows by itself about one signature. Only `signedMs` is the signer's claim. */
export interface ExpiryFacts {
  /** Whether it is that of a spec that begins now, of a committed one, or of the `original` or `undoes` that a spec encloses. */
  readonly use: 'new' | 'committed' | 'evidence';
  readonly signedMs: number;
  /** When the signer's certificate or key expires. */
  readonly expiresMs: number;
  readonly nowMs: number;
  /** The node has accepted this signed text before. */
  readonly isKnown: boolean;
  /** The spec could give somebody access. */
  readonly isSensitive: boolean;
  /** The node has no spec yet for the resource, or for one that overlaps it. */
  readonly isFirst: boolean;
  /** The spec selects this node, and the node has the resource. */
  readonly isTarget: boolean;
  readonly isRollback: boolean;
  readonly presence: readonly Period[];
}

/**
 * Whether a signature that was valid at the time that it claims still counts. Anyone who has an expired key can claim such a time, so a
 * node believes it only if it could not have seen the spec earlier.
 */
export function stillCounts(facts: ExpiryFacts): boolean {
  const { use, signedMs, expiresMs, nowMs, isTarget, presence } = facts;
  if (nowMs < expiresMs) return true;
  if (use === 'new') return false;
  // An admin could otherwise have a change admitted, abandon it, and commit it long after the expiry.
  if (facts.isSensitive) return use === 'evidence' && facts.isKnown;
  if (facts.isKnown) return true;
  if (facts.isFirst) return true;
  // Other members hear of a rollout only after its end, and never of a spec that was soon replaced.
  if (!isTarget && (use === 'evidence' ? facts.isRollback : nowMs < expiresMs + catchUpMs))
    return true;
  const wasAway = !presence.some(({ fromMs, toMs }) => fromMs <= signedMs && signedMs <= toMs);
  // Anti-entropy brings only the newest specs, so a node may first see an older one as evidence, long after its return.
  const untilMs = use === 'evidence' ? expiresMs : nowMs;
  return wasAway && presentMs(presence, signedMs, untilMs) < catchUpMs;
}

function presentMs(presence: readonly Period[], sinceMs: number, untilMs: number): number {
  return presence
    .map(({ fromMs, toMs }) => Math.max(0, Math.min(toMs, untilMs) - Math.max(fromMs, sinceMs)))
    .reduce((sum, ms) => sum + ms, 0);
}
