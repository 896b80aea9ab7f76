import { errorText } from '@tserf/agent/experimental';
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
import { encryptSecret } from '../../../shared/secrets/encryption.js';
import { secretsProtocol } from '../../secrets/protocol.js';
import type { Overview } from './overview.js';

/**
 * Asks the user to confirm the keys of an app's new nodes, and saves them. One confirmation covers
 * all of the app's secrets.
 *
 * @returns All confirmed nodes, and those among them that are running.
 * @throws {CommandError}
 */
export async function confirmRecipients(
  { flags, io }: Pick<RecipientsContext, 'flags' | 'io'>,
  client: RpcClient,
  { app, nodes }: Overview,
): Promise<{ readonly all: readonly Recipient[]; readonly live: readonly Recipient[] }> {
  const claimed = await client.call(secretsProtocol.requests.keys, { resource: app, to: {} });
  const claimedKeys = new Map(claimed.claims.map(({ node, key }) => [node, key]));
  const silent = claimed.silent.find(({ node }) => nodes.includes(node));
  if (silent !== undefined)
    throw new CommandError(
      `nothing was changed, because ${silent.node} has ${app} but did not send its key: ${silent.reason}`,
    );
  const path = `${app}/*`;
  const commands = { keyCommand: 'tserf secret key', confirmCommand: `tserf secret grant ${app}` };
  const context = { ...commands, flags, io };
  const { known, added } = await chooseRecipients(context, { path, to: {} }, claimed);
  // Try encrypting for each new key first, so that an invalid key is never saved.
  for (const { key } of added)
    await encryptSecret(path, new Uint8Array(), [key]).catch((error) => {
      throw new CommandError(`cannot encrypt for ${key}: ${errorText(error)}`);
    });
  await addRecipients(recipientsFile(flags.recipients, io), added);
  const all = [...known, ...added];
  return { all, live: all.filter(({ node, key }) => claimedKeys.get(node) === key) };
}
