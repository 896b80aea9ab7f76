import { showText, showValue } from '@tserf/command';
import { defineAwsCommand } from './common/client.js';
import { checkSelection, clusterFlag, selectionOf } from './common/instances.js';

export const command = defineAwsCommand({
  usage: 'aws console [options] [instance ...]',
  description:
    'Shows the console output of instances, including the output of their user data. The output becomes available a few minutes after boot.',
  flags: { ...clusterFlag },
  examples: [
    ['tserf aws console -cluster=lab', 'Find out why agents have not joined their cluster.'],
  ],
  check: checkSelection,
  async run(context, { tools, aws, signal }) {
    const outputs = [];
    for (const instance of await tools.findInstances(aws, selectionOf(context), signal)) {
      const { id, name = null } = instance;
      outputs.push({ id, name, output: await tools.consoleOutput(aws, instance, signal) });
    }
    const texts = outputs.map(({ id, name, output }) => {
      const text = showText(output.replaceAll('\r\n', '\n')).trimEnd();
      const title = outputs.length > 1 ? `==> ${showValue(name ?? id)} <==\n` : '';
      return `${title}${text || 'There is no output yet.'}`;
    });
    return { text: texts.join('\n\n') || 'There are no instances.', json: outputs };
  },
});
