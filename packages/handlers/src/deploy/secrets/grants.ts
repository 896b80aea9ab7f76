// A grant lets new nodes read existing secrets. See docs/reference/secret-rules.md, "How it works".
//
//   new node                                   a node that has the secret
//     | -- fileKey(app, digest, key) --------->  | checks that a grant covers the key
//     | <-- the file key, encrypted for key ---- |
//     | decrypts the file that the operator has signed

import { pause } from '@tserf/agent/experimental';
import { askMembers, type HandlerContext, type InputOf } from '@tserf/agent/plugin';
import { ContentUnavailableError, signedText, type VersionSpec } from '@tserf/rollout';
import { requireLasting, type Verdict } from '@tserf/signing';
import { decryptSecret, encryptSecret, isFileKeyOf } from '../../shared/secrets/encryption.js';
import type { NodeKey } from '../../shared/secrets/node-key.js';
import { nodesWithApp } from '../app/processes.js';
import { secretAction } from './names.js';
import { grantContentSchema, secretsProtocol } from './protocol.js';

/** How many members are asked for a file key at a time. */
const searchWidth = 8;

/**
 * Retry a few times, because the new node may learn that a grant was committed slightly before the
 * other nodes do.
 */
const rounds = { count: 3, pauseMs: 1_000 };

export type FileKeyRequest = InputOf<typeof secretsProtocol.queries.fileKey>;

/**
 * Verifies a secret's or grant's signature against the current operators, even with `signatures:
 * log`.
 */
export async function verdictOn(
  { operators }: Pick<HandlerContext, 'operators'>,
  { resource, envelope }: VersionSpec,
): Promise<Verdict> {
  if (operators === undefined) return { refusal: "the agent has no 'operators' setting" };
  const subject = { action: secretAction, resource };
  return requireLasting(await operators.verify(signedText(envelope.spec), subject));
}

/**
 * Whether a committed grant lets this key read a committed secret of the same app. A grant doesn't
 * cover values set after it, so removing a recipient and setting the secret again revokes access.
 */
export async function isGranted(
  context: Pick<HandlerContext, 'operators'>,
  {
    grant,
    secret,
    key,
  }: { grant: VersionSpec | undefined; secret: Pick<VersionSpec, 'atMs'>; key: string },
): Promise<boolean> {
  if (grant === undefined || grant.atMs <= secret.atMs) return false;
  if (!grantContentSchema.safeParse(grant.content).data?.keys.includes(key)) return false;
  return (await verdictOn(context, grant)).refusal === undefined;
}

/** Encrypts a file key for the requester. Call it only if a grant covers the request. */
export async function wrapFileKey(request: FileKeyRequest, fileKey: Uint8Array): Promise<string> {
  const { bytes } = await encryptSecret(labelOf(request), fileKey, [request.key]);
  return Buffer.from(bytes).toString('base64');
}

/**
 * Asks the app's other nodes for a secret's file key. A reply is accepted only if it decrypts this
 * exact file, so no member can substitute a value.
 *
 * @throws {ContentUnavailableError} If no member sends it.
 */
export async function fetchFileKey(
  context: Pick<HandlerContext, 'ask' | 'inventory' | 'self'>,
  secret: Omit<FileKeyRequest, 'key'> & { readonly bytes: Uint8Array },
  { publicKey, identity }: NodeKey,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const request = { app: secret.app, digest: secret.digest, key: publicKey };
  let found: Uint8Array | undefined;
  async function* ask(nodes: readonly string[]) {
    if (found !== undefined) return;
    for await (const reply of context.ask(secretsProtocol.queries.fileKey, request, {
      nodes,
      signal,
    })) {
      yield reply;
      if (reply.status !== 'ok' || reply.output === null) continue;
      const wrapped = Buffer.from(reply.output, 'base64');
      const fileKey = await decryptSecret(labelOf(request), wrapped, identity).catch(() => null);
      if (fileKey !== null && (await isFileKeyOf(secret.bytes, fileKey))) found = fileKey;
      if (found !== undefined) return;
    }
  }
  for (let round = 0; round < rounds.count; round += 1) {
    if (round > 0) await pause(rounds.pauseMs, signal);
    const names = nodesWithApp(await context.inventory(), secret.app).flatMap(
      ({ name, isAlive }) => (isAlive && name !== context.self.name ? name : []),
    );
    await askMembers(names, ask, { tries: 1, concurrency: searchWidth });
    if (found !== undefined) return found;
  }
  throw new ContentUnavailableError(
    'no live node can share this secret (start a node that has it, or set the secret again)',
  );
}

/**
 * Returns the encryption label for a file key. It cannot collide with the name of a secret or file.
 */
function labelOf({ app }: FileKeyRequest): string {
  return `a file key of ${app}`;
}
