/** Worst first. Documented in protocol.ts, and defined here to be importable without zod. */
export const nodeStates = ['failed', 'stopped', 'maintenance', 'alive'] as const;
