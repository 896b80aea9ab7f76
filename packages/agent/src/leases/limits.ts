/**
 * Size limits of lease messages. They are kept separate from the schemas because an agent without
 * plugins doesn't load zod.
 */
export const leaseLimits = {
  /**
   * Maximum number of leases, and of waiters, per node. Additional ones are rejected with `BUSY`.
   */
  claims: 256,
  keys: 32,
  services: 16,
  memberNameLength: 512,
};
