import {
  commandTable,
  defineAgentCommand,
  defineCommandGroup,
  showValue,
  toJson,
} from '@tserf/command';
import { protocol } from '../protocol.js';

const test = defineAgentCommand({
  usage: 'notify test [options] [handler]',
  description:
    'Sends a test message to each channel of the agent\'s notify plugin, and shows whether each channel accepted it. Exits with 1 if any channel did not. If the agent has several notify handlers, specify one by the name shown in "tserf handlers".',
  flags: {},
  examples: [['tserf notify test', 'Send a test message to all channels.']],
  failure: 'Error sending a test message',
  async run(context, client) {
    const [handler] = context.args;
    const results = await client.call(protocol.requests.test, {}, { handler });
    const lines = results.map(({ channel, problem = 'ok' }) => `${channel}: ${problem}`);
    const exitCode = results.every(({ problem }) => problem === undefined) ? 0 : 1;
    return {
      text: lines.map(showValue).join('\n'),
      json: toJson(results),
      exitCode,
    };
  },
});

export const command = defineCommandGroup({
  name: 'notify',
  description: 'Tests the channels of the notify plugin.',
  commands: commandTable({
    test: ['Sends a test message to each channel', async () => ({ command: test })],
  }),
});
