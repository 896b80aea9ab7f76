import { checkSchema, parseNetwork, serviceNamePattern, z } from '@tserf/agent/plugin';
import { thresholdsSchema } from './thresholds.js';

const network = z.string().refine((text) => {
  try {
    return Boolean(parseNetwork(text));
  } catch {
    return false;
  }
}, 'must be a network, such as 10.0.0.0/8');

export const optionsSchema = z.strictObject({
  /** The file system that `disk` reports: any path on it. */
  disk: z.string().default('/'),
  /** The services of this node, by name. */
  checks: z
    .record(z.string(), checkSchema)
    .refine((checks) => Object.keys(checks).every((name) => serviceNamePattern.test(name)), {
      error: 'names of services have 1 to 64 letters, digits, dots, dashes and underscores',
    })
    .default({}),
  /** How full disks and memory may get before this node warns. */
  thresholds: thresholdsSchema.prefault({}),
  /** Whether this node runs checks for other members: of public addresses, and of the networks in a list. */
  help_others: z.union([z.boolean(), z.array(network)]).default(true),
});
