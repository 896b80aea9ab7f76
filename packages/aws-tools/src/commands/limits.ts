import { formatTable, integer, list, showText, toJson } from '@tserf/command';
import { foundSomething } from '@tserf/command/operations';
import { OperationError } from '@tserf/core/internal';
import { defineAwsCommand } from './common/client.js';

export const command = defineAwsCommand({
  usage: 'aws limits [options]',
  description: [
    'Shows the quota usage of your account in a region. For quotas that apply per VPC, group or interface, shows the highest usage.',
    'SOURCE shows where a quota comes from. "applied" and "account" values are specific to your account. "default" is the AWS default, which your actual quota may exceed.',
  ],
  flags: {
    service: list(
      'NAME',
      'Only show quotas for this service: ec2, vpc, ebs or autoscaling. Separate multiple services with commas.',
    ),
    'warn-at': integer(
      'PERCENT',
      `Exit with ${foundSomething} if the usage of any quota reaches this percentage.`,
      80,
    ),
  },
  async run({ flags }, { tools, aws, signal }) {
    const names = flags.service.flatMap((service) => service.split(','));
    const services = tools.limitServices.filter((service) => names.includes(service));
    const unknown = names.find((name) => !services.some((service) => service === name));
    if (unknown !== undefined) {
      const remedy = `choose from ${tools.limitServices.join(', ')}`;
      throw new OperationError('INVALID', `unknown service "${unknown}"`, { remedy });
    }
    const { limits, problems } = await tools.readLimits(
      aws,
      names.length === 0 ? tools.limitServices : services,
      signal,
    );
    const rows = limits.map((limit) => ({ ...limit, percent: tools.percentUsed(limit) }));
    const text = formatTable(
      ['SERVICE', 'QUOTA', 'VALUE', 'USED', '%', 'SOURCE', 'CODE'],
      rows.map(({ service, name, value, used, percent, source, code }) => {
        const rounded = used === undefined ? undefined : Math.round(used * 100) / 100;
        return [service, name, value, rounded, percent, source, code];
      }),
    );
    const note = problems.map((problem) => `Unknown values: ${showText(problem)}`).join('\n');
    const isNear = rows.some(({ percent = 0 }) => percent >= flags['warn-at']);
    return { text, json: toJson(rows), note, exitCode: isNear ? foundSomething : 0 };
  },
});
