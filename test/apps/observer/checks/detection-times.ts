// How long tserf may take to notice things, with the site's timing. Nothing else in the checks is
// lenient about time.

/**
 * How long visitors may get only errors before `tserf status` says so, on any node. The slowest
 * case is a dead agent, which gossip takes about 10 s to probe, suspect and declare failed.
 */
export const statusDelayMs = 15_000;

/**
 * How much earlier than visitors `tserf status` may see the end of an outage. The news has to reach
 * the balancer's agent, and the balancer then checks the server itself.
 */
export const recoveryMs = 3_000;

/**
 * How long a node may fail without a rollout noticing. Three failed checks take 1.5 s. The rest is
 * for telling the coordinator, committing, and the command's exit, on a busy machine.
 */
export const rolloutDetectionMs = 5_000;

/**
 * How long a release may keep its visitors after its first error or a `cancel`, while the process
 * that it replaced is still running, or another server works. The balancer has to move as well.
 */
export const returnMs = rolloutDetectionMs + 2_000;

/**
 * How long nodes may take to catch up or go back on their own, once all faults are over. A lease
 * lasts 30 s, a node waits another 20 s for its coordinator, and a failed attempt is repeated after
 * 60 s. The nodes then change one at a time.
 */
export const settlingLimitMs = 150_000;

/** How many times as long a starved agent takes, as measured with a deploy. */
export const starvedSlowdown = 5;

/** How long before a failure a request that it hits may have been sent. The app takes 400 ms. */
export const inFlightMs = 1_000;

/** If all requests fail for this long, it is an outage, and not bad luck with one of the servers. */
export const shortestOutageMs = 2_000;
