import { errorText } from '@tserf/agent/plugin';
import { CommandError, type RpcClient } from '@tserf/command';
import {
  chooseRecipients,
  type RecipientsContext,
} from '../../../shared/recipients/choose-recipients.js';
import {
  addRecipients,
  type Recipient,
  recipientsFile,
} from '../../../shared/recipients/recipients-file.js';
import type { ClaimedKeys } from '../../../shared/secrets/claims.js';
import { encryptSecret } from '../../../shared/secrets/encryption.js';
import { resourceOf } from '../../secrets/names.js';
import { secretsProtocol } from '../../secrets/protocol.js';

/**
 * Asks the user to confirm the keys of an app's new nodes, and saves them. One confirmation covers
 * all of the app's secrets.
 *
 * @returns All confirmed nodes, and the keys that the live nodes claim.
 * @throws {CommandError}
 */
export async function confirmRecipients(
  { flags, io }: Pick<RecipientsContext, 'flags' | 'io'>,
  client: RpcClient,
  app: string,
): Promise<{ readonly recipients: readonly Recipient[]; readonly claims: ClaimedKeys['claims'] }> {
  const claimed = await client.call(secretsProtocol.requests.secretKeys, { app });
  const path = resourceOf(app, '*');
  const commands = { keyCommand: 'tserf secret key', confirmCommand: `tserf secret grant ${app}` };
  const context = { ...commands, flags, io };
  const { known, added } = await chooseRecipients(context, { path, to: {} }, claimed);
  // Try encrypting for each new key first, so that an invalid key is never saved.
  for (const { key } of added)
    await encryptSecret(path, new Uint8Array(), [key]).catch((error) => {
      throw new CommandError(`cannot encrypt for ${key}: ${errorText(error)}`);
    });
  await addRecipients(recipientsFile(flags.recipients, io), added);
  return { recipients: [...known, ...added], claims: claimed.claims };
}
