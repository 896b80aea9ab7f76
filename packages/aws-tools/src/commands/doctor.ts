import { homedir } from 'node:os';
import { join } from 'node:path';
import { checksResult } from '@tserf/command/operations';
import { defineAwsCommand } from './common/client.js';

export const command = defineAwsCommand({
  usage: 'aws doctor [options]',
  description:
    'Checks your AWS credentials, region, system clock and key permissions without changing anything. Exits with 1 if a check fails.',
  async run({ io }, { tools, aws, signal }) {
    const { AWS_SHARED_CREDENTIALS_FILE: file } = io.env;
    const credentialsFile = file || join(homedir(), '.aws', 'credentials');
    return checksResult(await tools.checkAws(aws, { signal, credentialsFile }));
  },
});
