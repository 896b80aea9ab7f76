import { errorText } from '@tserf/core/internal';
import { badValue, type ConfigError, missingSetting } from '../../config/config-error.js';
import type { OperatorSettings } from './settings.js';

export const needsOperators =
  "needs the 'operators' setting, which names a file with the SSH keys of the people who may sign commands ('tserf init' creates this file)";

/** The operator settings, plus the settings that depend on them. */
interface CheckedSettings extends OperatorSettings {
  readonly cluster?: string | undefined;
  readonly handlers?: readonly { readonly signed?: boolean | undefined }[] | undefined;
}

/**
 * Validates the operator settings. With `isForOtherHost`, the files belong to another machine and
 * are not read.
 */
export async function* operatorProblems(
  settings: CheckedSettings,
  isForOtherHost: boolean,
): AsyncGenerator<ConfigError> {
  const { operators, revoked_keys: revokedKeys, handlers = [] } = settings;
  if (!operators) {
    for (const key of ['revoked_keys', 'trust_domain', 'audit_log'] as const)
      if (settings[key]) yield missingSetting([key], `'${key}' ${needsOperators}`);
    for (const [index, { signed }] of handlers.entries())
      if (signed)
        yield missingSetting(['handlers', `${index}`, 'signed'], `'signed' ${needsOperators}`);
    return;
  }
  if (!settings.trust_domain && !settings.cluster) {
    const reason =
      'so that commands signed for other clusters are refused (example: trust_domain: production)';
    yield missingSetting(['operators'], `'operators' needs a name for this cluster, ${reason}`);
  }
  if (isForOtherHost) return;
  const { parseTrust, readTrustFiles, trustSizeProblem } = await import('@tserf/signing');
  const files = { operators, revokedKeys };
  try {
    const texts = await readTrustFiles(files);
    const problem = trustSizeProblem(texts);
    if (problem === undefined) parseTrust(texts, files);
    else yield badValue(['operators'], problem);
  } catch (error) {
    yield badValue(['operators'], errorText(error));
  }
}

/**
 * Returns warnings about individual lines of the operators file. If the whole file is unusable,
 * `operatorProblems` reports that instead.
 */
export async function operatorWarnings(
  operators: string,
  pluginRoles: readonly string[],
): Promise<string[]> {
  const { parseTrust, readTrustFiles, roleProblems } = await import('@tserf/signing');
  try {
    const { signers } = parseTrust(await readTrustFiles({ operators }));
    return roleProblems(signers, pluginRoles).map((problem) => `Warning: ${operators}: ${problem}`);
  } catch {
    return [];
  }
}
