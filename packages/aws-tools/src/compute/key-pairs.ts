import { type FileHandle, open, rm } from 'node:fs/promises';
import {
  CreateKeyPairCommand,
  DeleteKeyPairCommand,
  DescribeKeyPairsCommand,
  ImportKeyPairCommand,
} from '@aws-sdk/client-ec2';
import { OperationError, readTextFile } from '@tserf/core/internal';
import { toOperationError } from '../api/aws-error.js';
import { type ChangeOptions, dryRun, sendChange } from '../api/change.js';
import { type Aws, abortBy } from '../api/client.js';
import { clusterTags, requireManaged, tagNew, tagsOf } from '../api/tags.js';

/** An SSH key pair. AWS stores only the public key. */
export interface KeyPair {
  readonly id: string;
  readonly name: string;
  readonly type: string;
  readonly fingerprint: string;
  readonly tags: ReadonlyMap<string, string>;
}

export interface NewKeyPairOptions extends ChangeOptions {
  /** Tags the key pair with this cluster, so that it is deleted along with the cluster. */
  readonly cluster?: string | undefined;
}

/** Lists the key pairs in the region. Rejects with `OperationError`. */
export async function listKeyPairs(
  { ec2 }: Pick<Aws, 'ec2'>,
  signal?: AbortSignal,
): Promise<KeyPair[]> {
  const { KeyPairs = [] } = await ec2.send(new DescribeKeyPairsCommand({}), abortBy(signal));
  return KeyPairs.map((pair) => ({
    id: pair.KeyPairId ?? '',
    name: pair.KeyName ?? '',
    type: pair.KeyType ?? '',
    fingerprint: pair.KeyFingerprint ?? '',
    tags: tagsOf(pair.Tags),
  }));
}

/**
 * Creates an Ed25519 key pair in AWS and writes the private key to a new file with mode 0600. On
 * failure, cleans up both and rejects with `OperationError`. Can't be aborted, because AWS returns
 * the private key only once.
 */
export async function createKeyPair(
  { ec2 }: Pick<Aws, 'ec2'>,
  name: string,
  path: string,
  { cluster, isDryRun = false }: Omit<NewKeyPairOptions, 'signal'> = {},
): Promise<void> {
  const request = {
    KeyName: name,
    KeyType: 'ed25519' as const,
    TagSpecifications: tagNew(['key-pair'], clusterTags(cluster)),
  };
  // Open the file first, because the private key can't be requested again if the file turns out to
  // be unwritable.
  const file = await openNew(path);
  let isMade = false;
  let isSaved = false;
  try {
    if (isDryRun) {
      await dryRun(() => ec2.send(new CreateKeyPairCommand({ ...request, DryRun: true })));
      return;
    }
    const { KeyMaterial } = await ec2.send(new CreateKeyPairCommand(request));
    isMade = true;
    if (!KeyMaterial) throw new OperationError('FAILED', 'AWS did not return a private key');
    // ssh rejects a key without a trailing newline.
    await file.writeFile(`${KeyMaterial.trimEnd()}\n`);
    await file.sync();
    isSaved = true;
  } catch (error) {
    // Delete the key pair, which is useless without its private key.
    if (isMade) await ec2.send(new DeleteKeyPairCommand({ KeyName: name })).catch(() => {});
    throw toOperationError(error);
  } finally {
    await file.close();
    if (!isSaved) await rm(path, { force: true });
  }
}

async function openNew(path: string): Promise<FileHandle> {
  try {
    return await open(path, 'wx', 0o600);
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    if (code !== 'EEXIST')
      throw new OperationError('FAILED', `cannot write the key: ${message}`, { cause });
    throw new OperationError('CONFLICT', `${path} already exists`, {
      remedy: 'choose another file',
    });
  }
}

/**
 * Uploads an existing OpenSSH public key to AWS, so that the private key never leaves this machine.
 * Resolves to `false` if the same key already exists under this name. Rejects with
 * `OperationError`.
 */
export async function importKeyPair(
  { ec2 }: Pick<Aws, 'ec2'>,
  name: string,
  path: string,
  options: NewKeyPairOptions = {},
): Promise<boolean> {
  const text = await readTextFile(path, 'none').catch((cause: Error) => {
    throw new OperationError('NOT_FOUND', `cannot read the key: ${cause.message}`, { cause });
  });
  const publicKey = publicKeyIn(text);
  if (publicKey === undefined) {
    const remedy = 'pass the public key file, which ends in .pub';
    throw new OperationError('INVALID', `${path} is not an OpenSSH public key`, { remedy });
  }
  const request = {
    KeyName: name,
    PublicKeyMaterial: Buffer.from(text),
    TagSpecifications: tagNew(['key-pair'], clusterTags(options.cluster)),
  };
  const send = abortBy(options.signal);
  try {
    await sendChange(options, (more) =>
      ec2.send(new ImportKeyPairCommand({ ...request, ...more }), send),
    );
    return true;
  } catch (error) {
    if (toOperationError(error).serviceCode !== 'InvalidKeyPair.Duplicate') throw error;
    const query = { KeyNames: [name], IncludePublicKey: true };
    const { KeyPairs = [] } = await ec2.send(new DescribeKeyPairsCommand(query), send);
    if (publicKeyIn(KeyPairs[0]?.PublicKey ?? '') !== publicKey) throw error;
    return false;
  }
}

/** Extracts the key type and data, without the trailing comment. */
const publicKeyIn = (text: string) => /^(ssh|ecdsa|sk)-\S+ \S+/.exec(text)?.[0];

/**
 * Deletes a key pair that tserf created. Running instances keep the key. Rejects with
 * `OperationError`.
 */
export async function removeKeyPair(
  { ec2 }: Pick<Aws, 'ec2'>,
  { name, tags }: KeyPair,
  options: ChangeOptions = {},
): Promise<void> {
  requireManaged(`the key pair "${name}"`, tags);
  await sendChange(options, (more) =>
    ec2.send(new DeleteKeyPairCommand({ KeyName: name, ...more }), abortBy(options.signal)),
  );
}
