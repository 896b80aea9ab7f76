import type { JsonValue } from '@tserf/command';
import {
  askPlugin,
  commandTable,
  defineAgentCommand,
  defineCommandGroup,
  showValue,
} from '@tserf/command';

interface Result {
  readonly channel: string;
  readonly problem?: string;
}

const test = defineAgentCommand({
  usage: 'notify test [options] [handler]',
  description:
    'Sends a test message to each channel of the agent\'s plugin notify, and shows whether it was accepted. Exits with 1 if one was not. An agent with several such handlers needs the name of one, as "tserf handlers" shows it.',
  flags: {},
  examples: [['tserf notify test', 'Send a test message to all channels.']],
  failure: 'Error sending a test message',
  async run(context, client) {
    const [handler = 'notify'] = context.args;
    const sample = [{ channel: '', 'problem?': '' }];
    const results = await askPlugin<readonly Result[]>(client, handler, { type: 'test' }, sample);
    const lines = results.map(({ channel, problem = 'ok' }) => `${channel}: ${problem}`);
    const exitCode = results.every(({ problem }) => problem === undefined) ? 0 : 1;
    return {
      text: lines.map(showValue).join('\n'),
      json: results as unknown as JsonValue,
      exitCode,
    };
  },
});

export const command = defineCommandGroup({
  name: 'notify',
  description: 'Tests the messages that the plugin notify sends to people.',
  commands: commandTable({
    test: ['Sends a test message to each channel', async () => ({ command: test })],
  }),
});
