import { configLimitBytes } from '../../../packages/agent/src/config/config-files.ts';
import { serviceLimit } from '../../../packages/agent/src/health/protocol.ts';
import { referencedLimitBytes } from '../../../packages/agent/src/main/config/resolve-reference.ts';
import { userDataLimitBytes } from '../../../packages/aws-tools/src/launch/plan.ts';
import { tokenFileLimitBytes } from '../../../packages/command/src/rpc/rpc.ts';
import { textFileLimitBytes } from '../../../packages/core/src/common/text.ts';
import { keyringLimitBytes } from '../../../packages/core/src/engine/files/keyring-file.ts';
import { pushLimits } from '../../../packages/handlers/src/config-push/file-content.ts';
import { templateLimits } from '../../../packages/handlers/src/config-push/render.ts';
import { definitionLimitBytes } from '../../../packages/handlers/src/deploy/app/definition.ts';
import { optionsSchema } from '../../../packages/handlers/src/deploy/app/options.ts';
import {
  secretsLimit,
  totalLimitBytes,
  valueLimitBytes,
} from '../../../packages/handlers/src/deploy/secrets/names.ts';
import { stdinLimitBytes } from '../../../packages/handlers/src/exec/commands/stdin.ts';
import { secretLimitBytes } from '../../../packages/handlers/src/shared/secrets/encryption.ts';
import { chunkBytes } from '../../../packages/rollout/src/manifest/manifest.ts';
import { trustLimitBytes } from '../../../packages/signing/src/trust/trust-files.ts';
import { count, type Sections, size, table } from './markdown.ts';

export function inputSections(): Sections {
  const release = optionsSchema.parse({}).limits;
  const rows = [
    ["A file of the agent's configuration", size(configLimitBytes)],
    ['The file of a reference', size(referencedLimitBytes)],
    ["A node's checks in `uptime`, or its apps in `deploy`", count(serviceLimit)],
    ['`$TSERF_RPC_AUTH_FILE`', size(tokenFileLimitBytes)],
    ['A keyring file', size(keyringLimitBytes)],
    [
      'The operators and the revoked keys together, with each quote and line break counted twice',
      size(trustLimitBytes),
    ],
    [
      'A release, unless `limits` allows more',
      `${count(release.max_files)} files, and ${size(release.max_mib * 2 ** 20)}`,
    ],
    ['`tserf.yaml`', size(definitionLimitBytes)],
    ['`.tserfignore`', size(chunkBytes)],
    [
      "An app's secrets",
      `${secretsLimit} of up to ${size(valueLimitBytes)}, and ${size(totalLimitBytes)} together`,
    ],
    ['A push', `${count(pushLimits.maxEntries)} files, and ${size(pushLimits.maxBytes)}`],
    ['A pushed secret', size(secretLimitBytes)],
    ['A template', `${count(templateLimits.parseLimit)} characters`],
    ['The standard input of `tserf exec`', size(stdinLimitBytes)],
    ['User data on EC2', size(userDataLimitBytes)],
    ['Other text files, such as the recipients', size(textFileLimitBytes)],
  ];
  return { limits: table(['Input', 'Limit'], rows) };
}
