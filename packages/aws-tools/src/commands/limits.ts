import { formatTable, integer, list, showText, toJson } from '@tserf/command';
import { foundSomething } from '@tserf/command/operations';
import { OperationError } from '@tserf/core/internal';
import { defineAwsCommand } from './common/client.js';

export const command = defineAwsCommand({
  usage: 'aws limits [options]',
  description: [
    'Shows how much of its quotas an account uses in a region. For quotas of one VPC, group or interface, it shows the fullest one.',
    'SOURCE tells where a quota comes from: "applied" and "account" are those of your account, "default" is that of all accounts, which yours may exceed.',
  ],
  flags: {
    service: list('NAME', 'Only ec2, vpc, ebs or autoscaling. Commas separate several.'),
    'warn-at': integer('PERCENT', `Exit with ${foundSomething} if a quota is used this far.`, 80),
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
