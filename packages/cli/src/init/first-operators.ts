import type { Io } from '@tserf/command';
import { CommandError } from '@tserf/command';
import { findIdentities } from '@tserf/command/signing';
import { readTextFile, systemErrorText } from '@tserf/core/internal';
import { readKeyLine, rfc4716Problem, withStamp } from '@tserf/signing';

const heading = `# Who may sign commands for this node: NAME namespaces="ROLE,ROLE" KEY. Changes apply without a restart.
# Roles: deploy.APP@tserf, secret.APP/*@tserf, logs.APP@tserf, run.APP@tserf, delete-data.APP@tserf, push.PATH@tserf,
# event.NAME@tserf, query.NAME@tserf, exec@tserf, maintenance.NODE@tserf, retire.NODE@tserf, admin@tserf
`;

const noKey = `commands such as deploys are signed with an SSH key, and neither ssh-agent nor ~/.ssh has one. Either:
  use the keys that you log in with:   tserf init -operator ~/.ssh/authorized_keys
  forward your laptop's keys:          ssh -A THIS-MACHINE, then: sudo --preserve-env=SSH_AUTH_SOCK tserf init
  or create a key on this machine:     ssh-keygen -t ed25519`;

/**
 * Builds an operators file that grants all roles to the keys in `paths`, or to the user's own keys
 * if `paths` is empty.
 *
 * @throws {CommandError} If no key is found.
 */
export async function firstOperators(paths: readonly string[], io: Io): Promise<string> {
  const { operators, problems } = await findOperators(paths, io);
  if (operators.size === 0) throw new CommandError([noKey, ...problems].join('\n'));
  return operatorsFile(operators);
}

/**
 * Returns the name of each key in `paths` or, if that is empty, of each key that the user has for
 * an RPC address. `problems` explains why other keys cannot be used.
 */
export async function findOperators(paths: readonly string[], io: Io, address?: string) {
  const { identities, problems } =
    paths.length > 0 ? { identities: [], problems: [] } : await findIdentities(io, address);
  const found = [
    ...(await Promise.all(paths.map(operatorsIn))).flat(),
    ...identities.flatMap(({ line }) => operatorOf(line)),
  ];
  return { operators: new Map(found.map(({ key, name }) => [key, name])), problems };
}

/** Builds a file that grants all roles. Its stamp makes later manual edits detectable. */
export function operatorsFile(operators: ReadonlyMap<string, string>): string {
  const lines = [...operators].map(([key, name]) => `${name} namespaces="*@tserf" ${key}\n`);
  return withStamp(heading + lines.join(''), 'edited', Date.now());
}

async function operatorsIn(path: string) {
  const text = await readTextFile(path, 'none').catch((error) => {
    throw new CommandError(`cannot read ${path}: ${systemErrorText(error)}`);
  });
  const found = text.split('\n').flatMap(operatorOf);
  if (found.length > 0) return found;
  const problem = rfc4716Problem(text);
  if (problem !== undefined) throw new CommandError(`${path}: ${problem}`);
  throw new CommandError(`${path} contains no public SSH key (ssh-ed25519 AAAA…)`);
}

/**
 * Skips certificates and authorized_keys lines with options, because such keys are meant to be
 * restricted.
 */
function operatorOf(line: string): { readonly name: string; readonly key: string }[] {
  const [type, encoded, ...comment] = line.trim().split(/\s+/);
  try {
    if (readKeyLine(line).type !== type) return [];
  } catch {
    return [];
  }
  const name = comment.join('-').replace(/[^\p{L}\d_@.+-]/gu, '') || 'operator';
  return [{ name, key: `${type} ${encoded}` }];
}
