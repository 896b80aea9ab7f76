import {
  checkSchema,
  parseNetwork,
  serviceLimit,
  serviceNamePattern,
} from '@tserf/agent/experimental';
import { localPath, z } from '@tserf/agent/plugin';
import { thresholdsSchema } from './thresholds.js';

const network = z.string().refine((text) => {
  try {
    return Boolean(parseNetwork(text));
  } catch {
    return false;
  }
}, 'must be a network, such as 10.0.0.0/8');

export const optionsSchema = z.strictObject({
  disk: localPath()
    .min(1, 'must not be empty')
    .default('/')
    .describe('Any path on the file system whose usage this node reports.'),
  checks: z
    .record(z.string(), checkSchema)
    .refine((checks) => Object.keys(checks).every((name) => serviceNamePattern.test(name)), {
      error: 'service names must have 1 to 64 letters, digits, dots, dashes or underscores',
    })
    .refine(
      (checks) => Object.keys(checks).length <= serviceLimit,
      `must have at most ${serviceLimit} checks`,
    )
    .default({})
    .describe("The health checks of this node's services, by service name."),
  thresholds: thresholdsSchema
    .prefault({})
    .describe('How full disks and memory may get before this node raises a warning.'),
  remote_checks: z
    .union([z.boolean(), z.array(network)])
    .default(false)
    .describe(
      'Whether this node runs checks on behalf of other members, whose checks have `from`. `true` allows public addresses only. A list of networks, such as `[10.0.0.0/8]`, also allows addresses in those networks.',
    ),
});
