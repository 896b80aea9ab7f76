import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { HandlerContext } from '@tserf/agent/plugin';
import { type Spec, signedText } from '@tserf/rollout';
import { parseTrust, readTrustFiles, type TrustFiles, verifyCommand } from '@tserf/signing';
import type { Options } from './options.js';

type Context = Pick<HandlerContext<Options>, 'options' | 'operators'>;

/** Which of the files that define the operators is at this path; undefined for any other file. Only admins change them. */
export function trustFileAt(path: string, context: Context): keyof TrustFiles | undefined {
  const files = context.operators?.policy.files;
  const names = ['operators', 'revokedKeys'] as const;
  return names.find((name) => files?.[name] === join(context.options.root, path));
}

/** Rejects if the spec replaces such a file by `draft`, and this has a mistake or would lock its sender out. */
export async function checkTrustFile(spec: Spec, draft: string, context: Context): Promise<void> {
  const name = trustFileAt(spec.resource, context);
  const files = context.operators?.policy.files;
  if (name === undefined || files === undefined) return;
  const trust = parseTrust(await readTrustFiles({ ...files, [name]: draft }), files);
  const { refusal } = verifyCommand(signedText(spec.envelope.spec), trust);
  if (refusal !== undefined) throw new Error(`the new file would lock you out: ${refusal}`);
}

const stampLine = /^# tserf: signed at (\S+)\n/gm;

/** Ends such a file with the time of its spec. So a copy, such as that in an invitation, knows how new it is. */
export function withStamp(content: Buffer, { atMs }: Spec): Buffer {
  const lines = content.toString('latin1').replace(stampLine, '').replace(/\n$/, '');
  return Buffer.from(`${lines}\n# tserf: signed at ${new Date(atMs).toISOString()}\n`, 'latin1');
}

/** A new node knows no specs yet. A member could give it an old one, with keys that were removed since. */
export async function refuseOlder(spec: Spec, path: string, next: Uint8Array): Promise<void> {
  const present = await readFile(path).catch(() => Buffer.alloc(0));
  const [, time = ''] = [...present.toString('latin1').matchAll(stampLine)].at(-1) ?? [];
  if (Date.parse(time) >= spec.atMs && !present.equals(next))
    throw new Error('the file here is newer than the pushed one (to replace it, push again)');
}
