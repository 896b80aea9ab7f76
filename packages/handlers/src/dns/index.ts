import { defineHandler, type HandlerDefinition } from '@tserf/agent/plugin';
import { startNameServer } from './name-server.js';
import { options } from './options.js';
import { startUpdates } from './update/updates.js';

/**
 * Makes the living members available by DNS: as a DNS server, or with the option `update` as a client that writes their records to an
 * existing server.
 */
const handler: HandlerDefinition<typeof options> = defineHandler({
  name: 'dns',
  options,
  setup(context) {
    const { update } = context.options;
    return update === undefined ? startNameServer(context) : startUpdates(context, update);
  },
});
export default handler;
