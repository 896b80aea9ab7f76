import { portsTag } from '@tserf/agent/experimental';
import { defineHandler, type HandlerDefinition } from '@tserf/agent/plugin';
import { startNameServer } from './name-server.js';
import { options } from './options.js';
import { portOf } from './records.js';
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
    const { update, port_tag } = context.options;
    // Clients cache records, so any member in them may get requests until its drain time is up.
    context.services.watchPool('dns', () => ({
      state: 'up',
      servers: context
        .members()
        .filter(({ tags }) => tags['role'] || tags[portsTag])
        .map(({ name, address: host, tags }) => {
          // The records of a role have the port from this tag, so a service must stay on that port.
          const port = tags['role'] ? portOf(tags[port_tag]) : undefined;
          return { node: name, state: 'used', ...(port && { address: { host, port } }) };
        }),
    }));
    return update === undefined ? startNameServer(context) : startUpdates(context, update);
  },
});
export default handler;
