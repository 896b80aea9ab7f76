import { type FileHandle, open, readFile, rm } from 'node:fs/promises';
import {
  CreateKeyPairCommand,
  DeleteKeyPairCommand,
  DescribeKeyPairsCommand,
  ImportKeyPairCommand,
} from '@aws-sdk/client-ec2';
import { OperationError } from '@tserf/core/internal';
import { toOperationError } from '../api/aws-error.js';
import { type ChangeOptions, dryRun, sendChange } from '../api/change.js';
import { type Aws, abortBy } from '../api/client.js';
import { clusterTags, refuseForeign, tagNew, tagsOf } from '../api/tags.js';

/** A key for SSH. AWS keeps only its public half. */
export interface KeyPair {
  readonly id: string;
  readonly name: string;
  readonly type: string;
  readonly fingerprint: string;
  readonly tags: ReadonlyMap<string, string>;
}

export interface NewKeyPairOptions extends ChangeOptions {
  /** The key pair gets the tag of this cluster, and is removed together with it. */
  readonly cluster?: string | undefined;
}

/** The key pairs of a region. Rejects with `OperationError`. */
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
 * Lets AWS make a key pair, and writes the private key to a new file that only its owner can read. Rejects with
 * `OperationError`, and leaves nothing then. Not abortable, because AWS tells the private key only once.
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
  // Before the request, which could not be repeated if the file cannot be written.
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
    if (!KeyMaterial) throw new OperationError('FAILED', 'AWS has sent no private key');
    // ssh does not read a key without a line break at its end.
    await file.writeFile(`${KeyMaterial.trimEnd()}\n`);
    await file.sync();
    isSaved = true;
  } catch (error) {
    // Nobody could use such a key pair.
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
    throw new OperationError('CONFLICT', `${path} exists already`, {
      remedy: 'choose another file',
    });
  }
}

/**
 * Gives AWS the public half of an existing key, so that the private half never leaves its machine. Resolves to false if AWS
 * has it already under this name. Rejects with `OperationError`.
 */
export async function importKeyPair(
  { ec2 }: Pick<Aws, 'ec2'>,
  name: string,
  path: string,
  options: NewKeyPairOptions = {},
): Promise<boolean> {
  const text = await readFile(path, 'utf8').catch((cause: Error) => {
    throw new OperationError('NOT_FOUND', `cannot read the key: ${cause.message}`, { cause });
  });
  const publicKey = publicKeyIn(text);
  if (publicKey === undefined) {
    const remedy = 'give the file of the public key, which ends in .pub';
    throw new OperationError('INVALID', `${path} is not a public key of OpenSSH`, { remedy });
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

/** Type and key, without the comment behind them. */
const publicKeyIn = (text: string) => /^(ssh|ecdsa|sk)-\S+ \S+/.exec(text)?.[0];

/** Removes a key pair that tserf has created. Instances that run with it keep it. Rejects with `OperationError`. */
export async function removeKeyPair(
  { ec2 }: Pick<Aws, 'ec2'>,
  { name, tags }: KeyPair,
  options: ChangeOptions = {},
): Promise<void> {
  refuseForeign(`the key pair "${name}"`, tags);
  await sendChange(options, (more) =>
    ec2.send(new DeleteKeyPairCommand({ KeyName: name, ...more }), abortBy(options.signal)),
  );
}
