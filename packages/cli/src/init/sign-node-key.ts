import type { AgentConfig } from '@tserf/agent';
import { errorText } from '@tserf/core/internal';
import { asUser, type ServiceUser } from './service-user.js';
import { pushPlugin, serviceState } from './write-setup.js';

const secretPlugins: readonly string[] = [pushPlugin, '@tserf/handlers/deploy'];

/**
 * Signs the node's secrets key with the SSH host keys, which the service cannot read. Returns a
 * line describing the outcome.
 */
export async function signNodeKey(
  config: AgentConfig,
  configDir: string,
  user: ServiceUser,
): Promise<string | undefined> {
  const takesSecrets = config.handlers.some(
    ({ runs }) => typeof runs === 'object' && 'use' in runs && secretPlugins.includes(runs.use),
  );
  if (!takesSecrets) return undefined;
  const { dataDirOf, defaultNodeName, readSettings } = await import('@tserf/agent');
  const { createDir } = await import('@tserf/agent/experimental');
  const secret = await import('@tserf/handlers/shared/secrets');
  const { trustDomain: cluster = '', dataDir = serviceState } = config;
  const { node_name } = await readSettings({ configPaths: [configDir] });
  const node = node_name || (await asUser(user, () => defaultNodeName({ ...config, dataDir })));
  const dir = dataDirOf({ node, dataDir });
  try {
    const { publicKey: key } = await asUser(user, () => {
      createDir(dir, 0o700);
      return secret.nodeKeyIn(dir)();
    });
    const statement = secret.keyStatement({ cluster, node, key });
    const signatures = await secret.signAsHost(statement);
    await asUser(user, () => secret.saveSignatures(dir, statement, signatures));
    if (signatures.length === 0)
      return `${key}, not signed, because that requires an SSH host key and ssh-keygen, which installing an SSH server provides (you will have to confirm this key manually)`;
    return `${key}, signed for ${node} with the SSH host key`;
  } catch (error) {
    return `no signed key: ${errorText(error)}`;
  }
}
