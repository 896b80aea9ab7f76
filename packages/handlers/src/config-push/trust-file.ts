import { join } from 'node:path';
import type { HandlerContext } from '@tserf/agent';
import { parseTrust, readTrustFiles, type TrustFiles, verifyOrder } from '@tserf/agent/orders';
import type { Order } from '../rollout/order.js';
import type { Options } from './options.js';

type Context = Pick<HandlerContext<Options>, 'options' | 'operators'>;

/** Which of the files that say who may give orders is at this path; undefined for any other file. Only admins change them. */
export function trustFileAt(path: string, context: Context): keyof TrustFiles | undefined {
  const files = context.operators?.policy.files;
  const names = ['operators', 'revokedKeys'] as const;
  return names.find((name) => files?.[name] === join(context.options.root, path));
}

/** Rejects if the order replaces such a file by `draft`, and this has a mistake or would lock its sender out. */
export async function checkTrustFile(order: Order, draft: string, context: Context): Promise<void> {
  const name = trustFileAt(order.item, context);
  const files = context.operators?.policy.files;
  if (name === undefined || files === undefined) return;
  const trust = parseTrust(await readTrustFiles({ ...files, [name]: draft }), files);
  const { refusal } = verifyOrder(order.text, trust);
  if (refusal !== undefined) throw new Error(`the new file would lock you out: ${refusal}`);
}
