// protocol.ts documents these states. They are in a separate file because that one needs zod. Each
// list is ordered worst first.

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
