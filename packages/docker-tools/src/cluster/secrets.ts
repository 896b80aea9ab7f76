import { randomBytes } from 'node:crypto';
import { buffer, text } from 'node:stream/consumers';
import { OperationError } from '@tserf/core/internal';
import type Docker from 'dockerode';
import { extract, pack } from 'tar-stream';
import { unlessNotFound } from '../engine/engine-error.js';
import type { ClusterSettings } from '../inventory/settings.js';

/** Secrets that are shared with a cluster's containers. */
export interface ClusterSecrets {
  /** The gossip encryption key: 16, 24 or 32 bytes. It turns encryption on. */
  readonly encryptionKey?: Uint8Array | undefined;
  /** The token that RPC clients must present. */
  readonly rpcToken?: string | undefined;
}

/**
 * The mount point of the volume that all containers of a cluster share. Secrets aren't passed as
 * flags or environment variables, which are visible to anyone who can inspect the containers.
 */
export const secretsDir = '/run/tserf-secrets';
/** A configuration file for tserf and Serf agents. */
const configFile = 'secrets.json';
/** Contains just the token, for tserf commands that run in the container. */
const tokenFile = 'rpc-token';

export const secretsOption = `-config-file=${secretsDir}/${configFile}`;
export const tokenVariable = `TSERF_RPC_AUTH_FILE=${secretsDir}/${tokenFile}`;

export function hasSecrets({ isEncrypted, publish }: ClusterSettings): boolean {
  return isEncrypted === true || publish?.includes('rpc') === true;
}

/**
 * Writes the secrets to the volume, unless it already has them. Generates any that aren't in
 * `given`.
 */
export async function provideSecrets(
  container: Docker.Container,
  { isEncrypted, publish }: ClusterSettings,
  given: ClusterSecrets,
): Promise<void> {
  const existing = await readSecrets(container);
  if (existing !== undefined) {
    // The volume may be all that is left of a cluster with other settings.
    const lacksKey = isEncrypted === true && existing.encryptionKey === undefined;
    const lacksToken = publish?.includes('rpc') === true && existing.rpcToken === undefined;
    if (!lacksKey && !lacksToken) return checkSame(given, existing);
    const missing = lacksKey ? 'encryption key' : 'RPC token';
    throw new OperationError('CONFLICT', `the cluster's volume has no ${missing}`, {
      remedy: 'add -recreate to replace the cluster',
    });
  }
  const { encryptionKey = randomBytes(32), rpcToken = randomBytes(24).toString('base64url') } =
    given;
  const hasToken = publish?.includes('rpc') === true;
  const config = {
    ...(isEncrypted === true ? { encrypt_key: Buffer.from(encryptionKey).toString('base64') } : {}),
    ...(hasToken ? { rpc_auth: rpcToken } : {}),
  };
  const archive = pack();
  // The files are world-readable because agents may run as any user. Only this cluster mounts the
  // volume.
  archive.entry({ name: configFile, mode: 0o444 }, JSON.stringify(config));
  if (hasToken) archive.entry({ name: tokenFile, mode: 0o444 }, rpcToken);
  archive.finalize();
  await container.putArchive(await buffer(archive), { path: secretsDir });
}

/** Reads the secrets from a cluster's container. Returns `undefined` if it has none. */
export async function readSecrets(
  container: Docker.Container,
): Promise<ClusterSecrets | undefined> {
  const packed = await unlessNotFound(
    container.getArchive({ path: `${secretsDir}/${configFile}` }),
  );
  if (packed === undefined) return undefined;
  const archive = extract();
  archive.end(await buffer(packed));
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
    throw new OperationError('CONFLICT', 'the cluster has a different encryption key', {
      remedy: 'add -recreate to replace the cluster, or omit the key',
    });
  }
  if (rpcToken !== undefined && rpcToken !== existing.rpcToken) {
    throw new OperationError('CONFLICT', 'the cluster has a different RPC token', {
      remedy: 'add -recreate to replace the cluster',
    });
  }
}
