import { commandTable, defineAgentCommand, defineCommandGroup, showValue } from '@tserf/command';
import { secretsProtocol } from '../../secrets/protocol.js';
import { setCommand, unsetCommand } from './change.js';
import { grantCommand } from './grant.js';
import { listCommand } from './list.js';

export const command = defineCommandGroup({
  name: 'secret',
  description:
    'Manages the secrets of an app: environment variables that only its confirmed nodes can decrypt. The agents must run the deploy plugin.',
  commands: commandTable({
    set: ['Sets secrets, and restarts the app once', async () => setCommand],
    list: ['Lists the secrets by name, and who set them', async () => listCommand],
    unset: ['Deletes secrets, and restarts the app once', async () => unsetCommand],
    grant: ['Shares the secrets with new nodes', async () => grantCommand],
    key: ["Shows this node's public key for secrets", async () => keyCommand],
  }),
});

const keyCommand = defineAgentCommand({
  usage: 'secret key [options]',
  description:
    'Prints the public key used to encrypt secrets for this agent. Run it on the node itself, and compare the key with the one that "tserf secret set" or "tserf secret grant" shows.',
  examples: [['tserf secret key', "Show this node's key."]],
  failure: 'Error retrieving the key',
  async run(_, client) {
    const key = await client.call(secretsProtocol.requests.key, {});
    return { text: showValue(key), json: { key } };
  },
});
