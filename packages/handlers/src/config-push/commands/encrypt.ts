import { errorText, readInventory } from '@tserf/agent/experimental';
import { nodesWithPlugin } from '@tserf/agent/plugin';
import type { RpcClient } from '@tserf/command';
import { CommandError, printLine } from '@tserf/command';
import {
  chooseRecipients,
  type RecipientsContext,
  recipientNames,
} from '../../shared/recipients/choose-recipients.js';
import {
  addRecipients,
  type Recipient,
  readRecipients,
  recipientsFile,
} from '../../shared/recipients/recipients-file.js';
import { describeSecret } from '../../shared/secret-files.js';
import { encryptSecret } from '../../shared/secrets/encryption.js';
import { parseDestination } from '../destination.js';
import { kind, protocol } from '../protocol.js';
import { unlessRefused } from '../unless-refused.js';
import type { LocalFile } from './read-files.js';

type Context = Omit<RecipientsContext, 'keyCommand'>;

/**
 * Encrypts files for their confirmed recipients, and saves any newly confirmed recipients. The
 * `path` parameter is the name of the resource.
 */
export async function encrypt(
  context: Context & { readonly flags: { readonly 'dry-run': boolean } },
  client: RpcClient,
  { path, to }: Pick<Recipient, 'path' | 'to'>,
  plain: readonly LocalFile[],
): Promise<{ readonly files: readonly LocalFile[]; readonly hints: string }> {
  const claimed = await client.call(protocol.requests.keys, { resource: path, to });
  const inventory = claimed.silent.length > 0 ? await readInventory(client) : [];
  const expected = nodesWithPlugin(inventory, kind.plugin).map(({ name }) => name);
  const promptContext = { ...context, keyCommand: 'tserf push key' };
  const { known, added } = await chooseRecipients(promptContext, { path, to }, claimed, expected);
  const recipients = [...known, ...added];
  printLine(context.io.stderr, `Encrypting for ${recipientNames(recipients)}`);
  const keys = recipients.map(({ key }) => key);
  const files: LocalFile[] = [];
  let hints = '';
  for (const file of plain) {
    const secret = await encryptSecret(file.path, file.bytes, keys).catch((error) => {
      throw new CommandError(`cannot encrypt ${file.path}: ${errorText(error)}`);
    });
    files.push({ ...file, bytes: secret.bytes });
    hints = secret.hints;
  }
  // Save only after encryption has succeeded, so that an invalid key is never stored.
  if (!context.flags['dry-run'])
    await addRecipients(recipientsFile(context.flags.recipients, context.io), added);
  return { files, hints };
}

/**
 * Rejects if the user probably forgot `-secret`, because a file looks like a secret or its path
 * is known to hold a secret.
 */
export async function refuseKnownSecret(
  { flags, io }: Context,
  resource: string,
  files: readonly LocalFile[],
): Promise<void> {
  // Ignore errors, so that plain files can be pushed even if the home directory is unreadable.
  const recipients = await readRecipients(recipientsFile(flags.recipients, io)).catch(() => []);
  const paths = [resource, ...files.map(({ path }) => path)];
  for (const secret of new Set(recipients.map(({ path }) => path))) {
    const destination = unlessRefused(() => parseDestination(secret));
    const parts = destination?.type === 'files' ? destination.paths : [];
    const path = [secret, ...parts].find((each) => paths.includes(each));
    if (path !== undefined)
      throw new CommandError(`${path} was previously a secret: specify -secret or -secret=false`);
  }
  for (const { path, localName, bytes } of files) {
    const secret = describeSecret(path, bytes) ?? (localName && describeSecret(localName, bytes));
    if (secret) throw new CommandError(`${path} ${secret}: specify -secret or -secret=false`);
  }
}
