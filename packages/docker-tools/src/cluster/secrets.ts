import { randomBytes } from 'node:crypto';
import { buffer, text } from 'node:stream/consumers';
import { OperationError } from '@tserf/core/internal';
import type Docker from 'dockerode';
import { extract, pack } from 'tar-stream';
import { statusOf } from '../engine/engine-error.js';
import type { ClusterSettings } from '../inventory/settings.js';

/** What only the containers of a cluster know. */
export interface ClusterSecrets {
  /** Has 16, 24 or 32 bytes. */
  readonly encryptionKey?: Uint8Array | undefined;
  /** What clients of RPC must show. */
  readonly rpcToken?: string | undefined;
}

/**
 * In a volume that all containers of the cluster share. Options and variables would be no place for secrets: everybody who can
 * inspect the containers sees them.
 */
export const secretsDir = '/run/tserf-secrets';
/** A configuration file for agents of tserf and Serf. */
const configFile = 'secrets.json';
/** Only the token, for the commands of tserf in the container. */
const tokenFile = 'rpc-token';

export const secretsOption = `-config-file=${secretsDir}/${configFile}`;
export const tokenVariable = `TSERF_RPC_AUTH_FILE=${secretsDir}/${tokenFile}`;

export function hasSecrets({ isEncrypted, publish }: ClusterSettings): boolean {
  return isEncrypted === true || publish?.includes('rpc') === true;
}

/** Puts secrets into the volume, unless it has them already. New ones take the place of those that are not `given`. */
export async function provideSecrets(
  container: Docker.Container,
  { isEncrypted, publish }: ClusterSettings,
  given: ClusterSecrets,
): Promise<void> {
  const existing = await readSecrets(container);
  if (existing !== undefined) return checkSame(given, existing);
  const { encryptionKey = randomBytes(32), rpcToken = randomBytes(24).toString('base64url') } =
    given;
  const hasToken = publish?.includes('rpc') === true;
  const config = {
    ...(isEncrypted === true ? { encrypt_key: Buffer.from(encryptionKey).toString('base64') } : {}),
    ...(hasToken ? { rpc_auth: rpcToken } : {}),
  };
  const archive = pack();
  // Agents run as any user, and nobody else has the volume.
  archive.entry({ name: configFile, mode: 0o444 }, JSON.stringify(config));
  if (hasToken) archive.entry({ name: tokenFile, mode: 0o444 }, rpcToken);
  archive.finalize();
  await container.putArchive(await buffer(archive), { path: secretsDir });
}

/** The secrets that a container of a cluster has got; `undefined` if it has none. */
export async function readSecrets(
  container: Docker.Container,
): Promise<ClusterSecrets | undefined> {
  const archive = extract();
  try {
    const path = `${secretsDir}/${configFile}`;
    archive.end(await buffer(await container.getArchive({ path })));
  } catch (error) {
    if (statusOf(error) === 404) return undefined;
    throw error;
  }
  let config = '{}';
  for await (const entry of archive) config = await text(entry);
  const { encrypt_key: key, rpc_auth: rpcToken } = JSON.parse(config);
  return { encryptionKey: key && Buffer.from(key, 'base64'), rpcToken };
}

function checkSame({ encryptionKey, rpcToken }: ClusterSecrets, existing: ClusterSecrets): void {
  const hasOtherKey =
    encryptionKey !== undefined &&
    Buffer.compare(encryptionKey, existing.encryptionKey ?? new Uint8Array()) !== 0;
  if (hasOtherKey) {
    throw new OperationError('CONFLICT', 'the cluster has another encryption key', {
      remedy: 'add -recreate to make it anew, or leave out the key',
    });
  }
  if (rpcToken !== undefined && rpcToken !== existing.rpcToken) {
    throw new OperationError('CONFLICT', 'the cluster has another token for RPC', {
      remedy: 'add -recreate to make it anew',
    });
  }
}
