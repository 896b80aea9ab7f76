import { errorText } from '@tserf/agent/plugin';
import type { RpcClient } from '@tserf/command';
import { CommandError } from '@tserf/command';
import { parseDestination } from '../../destination.js';
import { protocol } from '../../protocol.js';
import type { LocalFile } from '../read-files.js';
import { chooseRecipients, type RecipientsContext } from './choose-recipients.js';
import {
  addRecipients,
  type Recipient,
  readRecipients,
  recipientsFile,
} from './recipients-file.js';

const privateKey = /-----BEGIN [A-Z ]*PRIVATE KEY-----/;

/** Encrypts files for their confirmed recipients, and saves the new ones. `path` is the resource. */
export async function encrypt(
  context: RecipientsContext & { readonly flags: { readonly 'dry-run': boolean } },
  client: RpcClient,
  { path, to }: Pick<Recipient, 'path' | 'to'>,
  plain: readonly LocalFile[],
): Promise<{ readonly files: readonly LocalFile[]; readonly hints: string }> {
  const claimed = await client.call(protocol.requests.keys, { path, to });
  const { known, added } = await chooseRecipients(context, { path, to }, claimed);
  const keys = [...known, ...added].map(({ key }) => key);
  const { encryptSecret } = await import('../../secret/index.js');
  const files: LocalFile[] = [];
  let hints = '';
  for (const file of plain) {
    const secret = await encryptSecret(file.path, file.bytes, keys).catch((error) => {
      throw new CommandError(`cannot encrypt ${file.path}: ${errorText(error)}`);
    });
    files.push({ ...file, bytes: secret.bytes });
    hints = secret.hints;
  }
  // Only now, so that an invalid key is not saved.
  if (!context.flags['dry-run'])
    await addRecipients(recipientsFile(context.flags.recipients, context.io), added);
  return { files, hints };
}

/** Rejects if the user has probably forgotten `-secret`. */
export async function refuseKnownSecret(
  { flags, io }: RecipientsContext,
  resource: string,
  files: readonly LocalFile[],
): Promise<void> {
  const key = files.find(({ bytes }) => privateKey.test(Buffer.from(bytes).toString('latin1')));
  if (key !== undefined)
    throw new CommandError(`${key.path} contains a private key: give -secret, or -secret=false`);
  // Plain files can be pushed without a readable home directory.
  const recipients = await readRecipients(recipientsFile(flags.recipients, io)).catch(() => []);
  const paths = [resource, ...files.map(({ path }) => path)];
  for (const secret of new Set(recipients.map(({ path }) => path))) {
    const destination = parseDestination(secret);
    const parts =
      typeof destination !== 'string' && destination.type === 'files' ? destination.paths : [];
    const path = [secret, ...parts].find((each) => paths.includes(each));
    if (path !== undefined)
      throw new CommandError(`${path} was a secret before: give -secret, or -secret=false`);
  }
}
