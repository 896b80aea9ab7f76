// @module-tag ci
// @module-tag needs/moto
// @module-tag needs/namespaces
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, test } from 'vitest';
import { motoPath } from '../../tools/test/components.mjs';
import { play } from '../harness/page-player.ts';
import { awsEnvironment, motoSettings } from './moto.ts';

const url = 'http://127.0.0.1:5555';
let dir: string;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tserf-aws-page-'));
  // The page's commands and scripts inherit these variables.
  Object.assign(process.env, awsEnvironment(url, dir), motoSettings(dir));
});
afterEach(() => rmSync(dir, { recursive: true, force: true }));

/** Starts the emulator on the reader's simulated machine. */
const startMoto = `
  ${motoPath} -H 127.0.0.1 -p 5555 > moto.log 2>&1 &
  until curl --silent --fail --output moto.txt ${url}/moto-api/; do sleep 1; done`;

const credential = 'Credential=test/20260101/us-east-1/iam/aws4_request';

test('docs/guides/aws.md works as printed', async () => {
  await play(
    {
      page: 'docs/guides/aws.md',
      given: `${startMoto}
        mkdir packed; touch packed/tserf-0.2.0.tgz
        mkdir ~/.ssh; ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
        curl --silent --fail --output moto.txt \\
          --header 'Authorization: AWS4-HMAC-SHA256 ${credential}, SignedHeaders=host, Signature=0' \\
          --data 'Action=CreateInstanceProfile&InstanceProfileName=tserf' ${url}`,
      skip: {
        'export-credentials': 'needs a role with MFA; tested in test/aws/aws-cli.test.ts',
        'aws iam': 'needs the command line of AWS',
        'ssh lab-002': 'nobody is behind the addresses; tested in test/aws/instances.test.ts',
        '7946  alive': 'its output',
        'pip install': 'done by the test',
        'npm run pack': 'needs a clone; tested in test/aws/user-data.test.ts',
      },
    },
    mkdtempSync(join(dir, 'reader-')),
  );
});
