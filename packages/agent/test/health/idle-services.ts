import { NodeServices } from '../../src/health/node-services.js';

/** The services of a node whose tags don't matter to the test. */
export function idleServices(): NodeServices {
  return new NodeServices({ setTag: async () => {}, flushTags: async () => {}, log: () => {} });
}
