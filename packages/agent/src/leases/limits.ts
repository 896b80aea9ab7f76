/** Size limits of the lease messages. They are apart from the schemas, because an agent without plugins doesn't load Zod. */
export const leaseLimits = {
  /** Leases on one node, and waiters. Further ones are refused with `BUSY`. */
  claims: 256,
  keys: 32,
  services: 16,
  /** In one `release` or `introduce`, and remembered for one service. */
  peersPerService: 8,
  peersPerSurvey: 16,
  memberNameLength: 512,
};
