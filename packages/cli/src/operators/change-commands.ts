import {
  bool,
  type Command,
  CommandError,
  defineAgentCommand,
  list,
  printLine,
  text,
} from '@tserf/command';
import { errorText, parseGoDuration, readTextFile, systemErrorText } from '@tserf/core/internal';
import { parseTrust, readKeyLine, rfc4716Problem, type SshKey } from '@tserf/signing';
import { includesKey, keysOf, withGrant, withoutKeys, withRevoked } from './edit-files.js';
import { askFiles, type CurrentFiles, changeFlags, pushChange } from './push-change.js';

const effect =
  'Signs the new file with your key, which needs the role admin@tserf, and pushes it to all nodes. Offline nodes receive it when they return. Exits with 1 if any live node was not updated.';

export const addCommand = (push: Command): Command =>
  defineAgentCommand({
    usage: 'operators add [options] name key',
    description: [
      'Grants roles to a public SSH key, given as a .pub file or inline. Any roles that the key already has are replaced.',
      effect,
    ],
    flags: {
      role: list(
        'ROLE',
        'A role, such as deploy.shop, "push./etc/nginx/*" or admin. "*" grants all roles.',
      ),
      until: text(
        'TIME',
        'When the key expires: a date such as 2030-12-31 (at 00:00 UTC), an RFC 3339 time, or a duration such as 8h. Such a key can run commands, read logs, restart apps and start a maintenance, but not deploy, push, set secrets or change the operators.',
      ),
      'cert-authority': bool(
        'Add the key as a certificate authority. The name is then a pattern that certificate principals must match.',
        false,
      ),
      ...changeFlags,
    },
    argument: 'file',
    examples: [
      ['tserf operators add -role=deploy.shop bob@example.com bob.pub', 'Let Bob deploy the shop.'],
      [
        "tserf operators add -cert-authority -role='deploy.*' '*@example.com' ca.pub",
        'Let people with a certificate deploy.',
      ],
    ],
    failure: 'Error adding the operator',
    check({ args: [name = ''], flags: { role, until } }) {
      if (!/^[^\s"#][^\s"]*$/.test(name))
        return 'the name must be one word, such as bob@example.com';
      if (role.length === 0) return 'specify at least one -role ("*" grants all roles)';
      if (!rolesOf(role).every((each) => /^[^\s"]+$/.test(each)))
        return 'a role cannot be empty, or contain spaces or quotes';
      if (until === undefined || timeOf(until) > Date.now()) return undefined;
      return '-until must be a future date or a duration, such as 2030-12-31 or 8h';
    },
    async run(context, client) {
      const { flags, args } = context;
      const [name = '', source = ''] = args;
      const key = await readPublicKey(source);
      if (key.certificate !== undefined)
        throw new CommandError(
          'this is a certificate: add its certificate authority instead, with -cert-authority',
        );
      const current = await askFiles(context, client);
      if (includesKey(parseTrust(current.texts).revoked, key))
        throw new CommandError(
          'this key is revoked, so it cannot be granted roles (use a new key)',
        );
      const grant = {
        name,
        key,
        roles: rolesOf(flags.role),
        isAuthority: flags['cert-authority'],
        untilMs: flags.until === undefined ? undefined : timeOf(flags.until),
      };
      const edit = (old: string) => withGrant(old, grant);
      return pushChange(context, push, current, { file: 'operators', edit });
    },
  });

export const removeCommand = (push: Command): Command =>
  defineAgentCommand({
    usage: 'operators remove [options] who',
    description: [
      'Removes a person or a certificate authority by deleting every line whose key matches the given name, fingerprint or .pub file. You cannot remove your own key; another admin has to do that.',
      effect,
    ],
    flags: changeFlags,
    examples: [['tserf operators remove bob@example.com', 'Remove Bob as an operator.']],
    failure: 'Error removing the operator',
    async run(context, client) {
      const [who = ''] = context.args;
      const current = await askFiles(context, client);
      const keys = await findKeys(who, current);
      const isListed = ({ texts }: Pick<CurrentFiles, 'texts'>) =>
        parseTrust(texts).signers.some(({ key }) => includesKey(keys, key));
      if (![current, ...current.nodes].some(isListed)) throw unknown(who);
      const edit = (old: string) => withoutKeys(old, keys);
      const { signers } = parseTrust({ operators: edit(current.texts.operators) });
      if (signers.some(({ isAuthority }) => isAuthority))
        printLine(
          context.io.stderr,
          `Note: the file still has a certificate authority ${revokeHint}`,
        );
      return pushChange(context, push, current, { file: 'operators', edit });
    },
  });

export const revokeCommand = (push: Command): Command =>
  defineAgentCommand({
    usage: 'operators revoke [options] who',
    description: [
      'Adds keys to revoked_keys: the key in a .pub file or certificate, or the keys that this agent lists under a name or fingerprint. A revoked key cannot sign anything, even with a certificate. Revoking an authority revokes all its certificates.',
      effect,
    ],
    flags: changeFlags,
    argument: 'file',
    examples: [['tserf operators revoke bob-cert.pub', "Lock out Bob's stolen laptop."]],
    failure: 'Error revoking the key',
    async run(context, client) {
      const current = await askFiles(context, client);
      const keys = await keysToRevoke(context.args[0] ?? '', current);
      const edit = (old: string) => withRevoked(old, keys);
      return pushChange(context, push, current, { file: 'revokedKeys', edit });
    },
  });

export const signCommand = (push: Command): Command =>
  defineAgentCommand({
    usage: 'operators sign [options]',
    description: [
      "Re-signs and distributes this agent's operators file without changing it. Use it after a manual edit, or when the key that last signed the file was removed.",
      effect,
    ],
    flags: { 'revoked-keys': bool('Send revoked_keys instead.', false), ...changeFlags },
    examples: [['tserf operators sign -overwrite', 'Distribute a manual edit.']],
    failure: 'Error signing the file',
    async run(context, client) {
      const file = context.flags['revoked-keys'] ? 'revokedKeys' : 'operators';
      const current = await askFiles(context, client);
      return pushChange(context, push, current, { file, edit: (old) => old });
    },
  });

const revokeHint = '(if it is trusted through a certificate, run "tserf operators revoke KEY.pub")';

function unknown(who: string): CommandError {
  const what = isKeyText(who) ? 'this key' : who;
  return new CommandError(`${what} is not in the operators file of any live node ${revokeHint}`);
}

/**
 * Returns the keys that any node lists under a name or fingerprint, or else the given public key.
 */
async function findKeys(who: string, current: CurrentFiles): Promise<SshKey[]> {
  const own = await ownKeys(who, current);
  if (own.length > 0) return own;
  // A malicious member could list anyone's key under the name, so ignore keys that this agent knows
  // under a different name.
  const known = parseTrust(current.texts).signers.map(({ key }) => key);
  const others = current.nodes
    .flatMap(({ texts }) => keysOf(texts.operators, who))
    .filter((key) => !includesKey(known, key));
  if (others.length === 0) throw unknown(who);
  return others;
}

/**
 * Only the connected agent is trusted to map a name to a key, because any member could list a decoy
 * under the name of a certificate holder.
 */
async function keysToRevoke(who: string, current: CurrentFiles): Promise<SshKey[]> {
  const own = await ownKeys(who, current);
  if (own.length > 0) return own;
  throw new CommandError(
    `${who} is not in the operators file of this agent: specify the public key or the certificate, as a .pub file`,
  );
}

/**
 * Returns the keys that the connected agent lists under a name or fingerprint, or else the given
 * public key. Empty if there is neither.
 */
async function ownKeys(who: string, { texts }: CurrentFiles): Promise<SshKey[]> {
  const listed = keysOf(texts.operators, who);
  if (listed.length > 0) return listed;
  return isKeyText(who) || who.endsWith('.pub') ? [await readPublicKey(who)] : [];
}

function isKeyText(source: string): boolean {
  return /\sAAAA/.test(source);
}

async function readPublicKey(source: string): Promise<SshKey> {
  const content = isKeyText(source)
    ? source
    : await readTextFile(source, 'none').catch((cause) => {
        throw new CommandError(`cannot read ${source}: ${systemErrorText(cause)}`, { cause });
      });
  const problem = rfc4716Problem(content);
  if (problem !== undefined) throw new CommandError(`${source}: ${problem}`);
  const [line = '', ...more] = content.split('\n').filter((each) => !/^\s*(#|$)/.test(each));
  if (more.length > 0) throw new CommandError('expected one public key, as in id_ed25519.pub');
  try {
    return readKeyLine(line);
  } catch (cause) {
    throw new CommandError(`invalid key: ${errorText(cause)}`, { cause });
  }
}

function rolesOf(values: readonly string[]): string[] {
  return values.flatMap((value) => value.split(','));
}

/** Parses a date or duration into milliseconds since the epoch. Returns NaN if it is invalid. */
function timeOf(until: string): number {
  if (/^\d{4}-\d\d-\d\d/.test(until)) return Date.parse(until);
  try {
    return Date.now() + parseGoDuration(until);
  } catch {
    return Number.NaN;
  }
}
