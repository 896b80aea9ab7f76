// The files of an app's secrets. See docs/reference/secret-rules.md, "How it works".
//
//   NAME.age      the encrypted value
//   NAME.origin   the signed spec that set it, unless that is the manifest's own spec

import { readJson } from '@tserf/agent/experimental';
import {
  type FetchOptions,
  type Files,
  StepError,
  type StoredEntry,
  sha256Of,
  type VersionSpec,
} from '@tserf/rollout';
import { readVersionSpec, signedSchema } from '@tserf/rollout/protocol';
import { secretsLimit } from './names.js';
import { secretsContentSchema } from './protocol.js';

/** Enough for the maximum number of secrets, each with the maximum number of recipients. */
export const manifestLimits = { maxEntries: 2 * secretsLimit, maxBytes: 40 * 1_024 ** 2 };

/** How long to wait for the files outside a step. */
export const fetchTimeoutMs = 15_000;

type StoredFile = Extract<StoredEntry, { type: 'file' }>;

/** A secret in a manifest. */
export interface ListedSecret {
  readonly name: string;
  readonly digest: string;
  /** The spec that set this value. Its signature has not been verified. */
  readonly origin: VersionSpec;
  /** Hints that identify the recipients' keys. */
  readonly secretFor: string;
}

export interface EncryptedSecret extends ListedSecret {
  readonly bytes: Uint8Array;
}

export const valuePath = (name: string) => `${name}.age`;

export const originPath = (name: string) => `${name}.origin`;

/** The names of the secrets in a list of files. */
export function namesIn(files: readonly { readonly path: string }[]): string[] {
  return files.flatMap(({ path }) => /^(\w+)\.age$/.exec(path)?.[1] ?? []);
}

/** Identifies an encrypted file. It is as long as a spec's ID, so that all secrets fit in a spec. */
export function digestOf(bytes: Uint8Array): string {
  return sha256Of(bytes).slice(0, 40);
}

/** Checks the size first, because the plugin's own limits are sized for releases. */
export async function fetchSecretFiles(files: Files, options: FetchOptions): Promise<StoredFile[]> {
  await files.fetch({ ...options, isListOnly: true });
  const { fileCount, sizeBytes } = await files.summary();
  if (fileCount > manifestLimits.maxEntries || sizeBytes > manifestLimits.maxBytes)
    throw new StepError('the manifest of the secrets is too large');
  await files.fetch(options);
  return (await files.read()).filter((entry) => entry.type === 'file');
}

/**
 * Matches each value with the spec that set it. The manifest's signer took the unchanged files from
 * an agent, so that signature alone does not show that an operator chose them.
 *
 * @throws {StepError} If a value is not the one that its origin names.
 */
export function readSecrets(spec: VersionSpec, files: readonly StoredFile[]): EncryptedSecret[] {
  const byPath = new Map(files.map(({ path, bytes }) => [path, bytes]));
  const names = namesIn(files);
  if (names.length > secretsLimit)
    throw new StepError(`an app can have at most ${secretsLimit} secrets`);
  return names.map((name) => {
    const bytes = byPath.get(valuePath(name)) ?? new Uint8Array();
    const originFile = byPath.get(originPath(name));
    const origin = originFile === undefined ? spec : readOrigin(originFile);
    const content = secretsContentSchema.safeParse(origin?.content).data;
    const digest = digestOf(bytes);
    if (origin?.resource !== spec.resource || content?.set[name] !== digest)
      throw new StepError(`no operator has signed the value of ${name}`);
    return { name, digest, origin, secretFor: content.secretFor, bytes };
  });
}

function readOrigin(bytes: Uint8Array): VersionSpec | undefined {
  const spec = readJson(signedSchema, Buffer.from(bytes).toString());
  return spec && readVersionSpec({ spec });
}
