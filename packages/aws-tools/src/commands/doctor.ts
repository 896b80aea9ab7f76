import { checksResult } from '@tserf/command/operations';
import { defineAwsCommand } from './common/client.js';

export const command = defineAwsCommand({
  usage: 'aws doctor [options]',
  description:
    'Checks your AWS credentials, region, system clock and key permissions without changing anything. Exits with 1 if a check fails.',
  run: async (_, { tools, aws, signal }) => checksResult(await tools.checkAws(aws, signal)),
});
