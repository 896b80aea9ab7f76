import { errorText } from '@tserf/agent/plugin';
import type { RpcClient } from '@tserf/command';
import { CommandError } from '@tserf/command';
import { protocol } from '../../protocol.js';
import { chooseRecipients, type RecipientsContext } from './choose-recipients.js';
import {
  addRecipients,
  type Recipient,
  readRecipients,
  recipientsFile,
} from './recipients-file.js';

/** Encrypts a file for its confirmed recipients, and saves the new ones. */
export async function encrypt(
  context: RecipientsContext,
  client: RpcClient,
  { path, to }: Pick<Recipient, 'path' | 'to'>,
  content: Uint8Array,
) {
  const claimed = await client.call(protocol.requests.keys, { path, to });
  const { known, added } = await chooseRecipients(context, { path, to }, claimed);
  const keys = [...known, ...added].map(({ key }) => key);
  const { encryptSecret } = await import('../../secret/index.js');
  const secret = await encryptSecret(path, content, keys).catch((error) => {
    throw new CommandError(`cannot encrypt: ${errorText(error)}`);
  });
  // Only now, so that an invalid key is not saved.
  await addRecipients(recipientsFile(context.flags.recipients, context.io), added);
  return secret;
}

/** Rejects if the user has probably forgotten `-secret`. */
export async function refuseKnownSecret({ flags, io }: RecipientsContext, path: string) {
  // Plain files can be pushed without a readable home directory.
  const recipients = await readRecipients(recipientsFile(flags.recipients, io)).catch(() => []);
  if (recipients.some((each) => each.path === path))
    throw new CommandError(`${path} was a secret before: give -secret, or -secret=false`);
}
