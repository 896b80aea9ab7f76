import { randomBytes } from 'node:crypto';
import type { NodeServices } from '../health/node-services.js';
import { type LeaseHost, LeaseTable } from './lease-table.js';

/** Creates the lease table for a real, non-simulated node. */
export function nodeLeases(
  services: NodeServices,
  stored: Pick<LeaseHost, 'recordOf'> = {},
): LeaseTable {
  return new LeaseTable({
    ...stored,
    nowMs: () => performance.now(),
    newToken: () => randomBytes(18).toString('base64url'),
    known: (service) => services.known(service),
    probe: (service) => services.probe(service),
    forgetPass: (service) => services.forgetPass(service),
  });
}
