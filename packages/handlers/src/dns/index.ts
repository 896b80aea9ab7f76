import { defineHandler, type HandlerDefinition, portsTag } from '@tserf/agent/plugin';
import { startNameServer } from './name-server.js';
import { options } from './options.js';
import { startUpdates } from './update/updates.js';

/**
 * Publishes the live members in DNS. By default it runs a DNS server. With the `update` option, it
 * writes the records to an existing server instead (RFC 2136).
 *
 * @example
 * ```yaml
 * handlers:
 *   - use: "@tserf/handlers/dns"
 *     with:
 *       zone: cluster.internal
 * ```
 */
const handler: HandlerDefinition<typeof options> = defineHandler({
  name: 'dns',
  options,
  setup(context) {
    const { update } = context.options;
    // Clients cache records, so any member in them may get requests until its drain time is up.
    context.services.watchPool('dns', () => ({
      state: 'up',
      servers: context
        .members()
        .filter(({ tags }) => tags['role'] || tags[portsTag])
        .map(({ name }) => ({ node: name, state: 'used' })),
    }));
    return update === undefined ? startNameServer(context) : startUpdates(context, update);
  },
});
export default handler;
