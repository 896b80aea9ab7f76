// The states are documented in protocol.ts, but defined here so that they can be imported without
// loading zod. Each list is ordered worst first.

export const serviceStates = [
  'outage',
  'degraded',
  'starting',
  'maintenance',
  'undeployed',
  'ok',
] as const;

export const instanceStates = [
  'down',
  'offline',
  'starting',
  'drained',
  'maintenance',
  'empty',
  'serving',
] as const;

export const nodeStates = ['failed', 'stopped', 'maintenance', 'alive'] as const;
