import { commandTable, defineAgentCommand, defineCommandGroup, showValue } from '@tserf/command';
import { secretsProtocol } from '../../secrets/protocol.js';
import { setCommand, unsetCommand } from './change.js';
import { grantCommand } from './grant.js';
import { listCommand } from './list.js';

export const command = defineCommandGroup({
  name: 'secret',
  description:
    'Manages the secrets of an app: environment variables that only its confirmed nodes can decrypt. The agents need the plugin deploy.',
  commands: commandTable({
    set: ['Sets secrets, and restarts the app once', async () => setCommand],
    list: ['Shows the names of the secrets, and who has set them', async () => listCommand],
    unset: ['Deletes secrets, and restarts the app once', async () => unsetCommand],
    grant: ['Gives the secrets to new nodes', async () => grantCommand],
    key: ["Shows this node's key for secrets", async () => keyCommand],
  }),
});

const keyCommand = defineAgentCommand({
  usage: 'secret key [options]',
  description:
    'Prints the public key with which this agent receives secrets. Run it on the node itself, and compare the key with the one that "tserf secret set" or "tserf secret grant" shows.',
  examples: [['tserf secret key', 'Show the key of this node.']],
  failure: 'Error asking for the key',
  async run(_, client) {
    const key = await client.call(secretsProtocol.requests.secretKey, {});
    return { text: showValue(key), json: { key } };
  },
});
