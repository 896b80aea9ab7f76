import { NodeServices } from '../../src/health/node-services.js';

/** Creates the services of a node whose tags don't matter to the test. */
export function idleServices(): NodeServices {
  return new NodeServices({ setTag: async () => {}, flushTags: async () => {}, log: () => {} });
}
