import { randomBytes } from 'node:crypto';
import { errorText, expandHome } from '@tserf/core/internal';
import {
  checkKey,
  commandJson,
  commandLifetimeMs,
  joinSignedText,
  type OperatorsReport,
  operatorsQuery,
  parseOperatorsReport,
  parseTrust,
  readKeyLine,
  requireLasting,
  roleFor,
  type SignedCommand,
  type SshKey,
  type Subject,
  type Trust,
  type Verdict,
} from '@tserf/signing';
import type { RpcClient } from '../connection/rpc-client.js';
import { CommandError, printLine, showValue } from '../output/output.js';
import { rpcAddress } from '../rpc/rpc.js';
import { findIdentities, type Identity, identitiesIn, type Keys } from './identities.js';
import { unreadableReport } from './operator-reports.js';
import { namedTrustDomain, type SignerContext } from './sign-flags.js';
import { signWith } from './sign-with.js';

/** A command before the signer adds the common fields. `atMs` defaults to the current time. */
export type Unsigned = Subject &
  Pick<SignedCommand, 'to'> & { readonly atMs?: number; readonly [field: string]: unknown };

/** Thrown when none of the user's keys has the required role. */
export class NoKeyError extends CommandError {}

/** Options for {@link findSigner}. */
export interface FindSignerOptions {
  /** Whether a key given with `-identity` must have the role. Otherwise, the nodes check that. */
  readonly checksRole?: boolean;
  /** Whether the commands become desired state, which only a key without an expiry can sign. */
  readonly isLasting?: boolean;
}

/** What a key must be able to sign. */
interface Need {
  readonly role: string;
  readonly isLasting: boolean;
}

/**
 * Finds one of the user's SSH keys that can sign commands for `subject`. Returns a function that
 * signs a command and resolves to the signed text. The agent is only consulted to select the key
 * and the trust domain.
 *
 * @throws {NoKeyError} If no key can sign them.
 * @throws {CommandError} If the trust domain is unknown, or the given key cannot be read.
 */
export async function findSigner(
  { flags, io }: SignerContext,
  client: RpcClient,
  subject: Subject,
  { checksRole = false, isLasting = false }: FindSignerOptions = {},
): Promise<(fields: Unsigned) => Promise<string>> {
  const report = await askOperators(client);
  const trustDomain = namedTrustDomain(flags['trust-domain'], io.env) ?? report?.trustDomain;
  if (trustDomain === undefined)
    throw new CommandError(
      "the agent has no 'operators' setting: connect to another agent, or pass -trust-domain",
    );
  const role = roleFor(subject);
  const need = { role, isLasting };
  const path = flags.identity || expandHome(io.env['TSERF_IDENTITY'] ?? '');
  const address = rpcAddress(flags['rpc-addr'], io.env);
  const keys: Keys = path
    ? {
        identities: [keyOrCertificate(await identitiesIn(path, io, address), need, report)],
        locked: [],
        problems: [],
      }
    : await findIdentities(io, address);
  const isLeftToNodes =
    path &&
    !checksRole &&
    !(isLasting && keys.identities.some((key) => expires(key, need, report)));
  const candidates = isLeftToNodes ? keys.identities : await withRole(keys, need, trustOf(report));
  return async (fields) => {
    printLine(io.stderr, `Signing ${showValue(role)} for the cluster '${showValue(trustDomain)}'`);
    const { atMs = Date.now() } = fields;
    const id = randomBytes(9).toString('base64url');
    const message = commandJson({
      trustDomain,
      id,
      atMs,
      expiresMs: atMs + commandLifetimeMs,
      ...fields,
    });
    return joinSignedText(message, await signWithAny(candidates, { message, role }, io));
  };
}

/**
 * Finds a key and signs a single command with it. Throws the same errors as {@link findSigner}.
 *
 * @example
 * ```ts
 * const signed = await signCommand(context, client, {
 *   action: 'backup',
 *   resource: 'db',
 *   to: { role: 'db' },
 * });
 * ```
 */
export async function signCommand(
  context: SignerContext,
  client: RpcClient,
  fields: Unsigned,
): Promise<string> {
  return (await findSigner(context, client, fields))(fields);
}

/**
 * Queries the connected agent for its operators. Resolves to undefined if it has no `operators`
 * setting.
 *
 * @throws {CommandError} If the response is missing or invalid.
 */
export async function askOperators(client: RpcClient): Promise<OperatorsReport | undefined> {
  const { agent, signing } = await client.stats();
  if (signing === undefined) return undefined;
  const options = { filterNodes: [agent?.['name'] ?? ''], early: true, timeoutMs: 10_000 };
  for await (const update of await client.query(operatorsQuery, undefined, options)) {
    if (update.type !== 'response') continue;
    const report = parseOperatorsReport(update.text);
    if (report === undefined) throw new CommandError(unreadableReport);
    return report;
  }
  throw new CommandError('the agent did not report its operators');
}

function trustOf(report: OperatorsReport | undefined): Trust | undefined {
  if (report?.problem !== undefined) throw new CommandError(report.problem);
  try {
    return report?.texts && parseTrust(report.texts, report.files);
  } catch (error) {
    throw new CommandError(errorText(error));
  }
}

/**
 * As in ssh, naming a key also selects its certificate. The certificate is used unless the plain
 * key is known to have the role.
 */
function keyOrCertificate(
  [named, certified]: readonly [Identity, ...Identity[]],
  need: Need,
  report: OperatorsReport | undefined,
): Identity {
  if (certified === undefined) return named;
  try {
    const trust = trustOf(report);
    readKeyLine(certified.line);
    return trust && verdictOn(named, need, trust).refusal === undefined ? named : certified;
  } catch {
    // Fall back to the plain key, because the nodes would be unable to verify this certificate.
    return named;
  }
}

/**
 * Returns the keys that have the role, in the order to try them.
 *
 * @throws {NoKeyError} If there are none. The message lists every key and why it cannot be used.
 */
async function withRole(keys: Keys, need: Need, trust: Trust | undefined): Promise<Identity[]> {
  const identities = [...keys.identities];
  const problems = [...keys.problems];
  const hasRole = (identity: Identity) => verdictOn(identity, need, trust).refusal === undefined;
  for (const { name, unlock } of keys.locked) {
    if (identities.some(hasRole)) break;
    await unlock().then(
      (unlocked) => identities.push(...unlocked),
      (error) => problems.push(`${name}: ${errorText(error)}`),
    );
  }
  if (identities.some(hasRole)) return identities.filter(hasRole);
  const refusals = identities.map(
    (each) => `${each.name}: ${verdictOn(each, need, trust).refusal}`,
  );
  const summary =
    identities.length === 0
      ? 'the command needs a signature, but no usable SSH key was found (specify one with -identity)'
      : `none of your keys can sign for ${need.role} (see "tserf operators", or specify another key with -identity)`;
  const hasExpiring = identities.some((each) => verdictOn(each, need, trust).signerExpiry);
  const others = hasExpiring && trust ? [lastingKeysText(need, trust)] : [];
  throw new NoKeyError([summary, ...refusals, ...problems, ...others].join('\n  '));
}

/** Says which keys to use instead of one that expires. */
function lastingKeysText(need: Need, trust: Trust): string {
  const names = trust.signers.flatMap(({ key, principals, isAuthority }) =>
    !isAuthority && keyVerdict(key, need, trust).refusal === undefined ? principals : [],
  );
  if (names.length > 0) return `use the key of ${[...new Set(names)].join(' or ')} instead`;
  return 'ask an admin to add a key for you with "tserf operators add", without -until';
}

function verdictOn({ line }: Identity, need: Need, trust: Trust | undefined): Verdict {
  try {
    const key = readKeyLine(line);
    return trust === undefined ? {} : keyVerdict(key, need, trust);
  } catch (error) {
    return { refusal: errorText(error) };
  }
}

function keyVerdict(key: SshKey, { role, isLasting }: Need, trust: Trust): Verdict {
  const verdict = checkKey(key, role, Date.now(), trust);
  return isLasting ? requireLasting(verdict) : verdict;
}

function expires(identity: Identity, need: Need, report: OperatorsReport | undefined): boolean {
  try {
    return verdictOn(identity, need, trustOf(report)).signerExpiry !== undefined;
  } catch {
    // A key given with `-identity` can sign even if this agent's operators file is invalid.
    return false;
  }
}

/** Like ssh, falls back to the next key if a device is unplugged or no passphrase is entered. */
async function signWithAny(
  candidates: readonly Identity[],
  content: { readonly message: string; readonly role: string },
  io: SignerContext['io'],
): Promise<Buffer> {
  const failures: string[] = [];
  for (const identity of candidates) {
    try {
      const signature = await signWith(identity, content, io);
      for (const failure of failures) printLine(io.stderr, `Warning: ${showValue(failure)}`);
      return signature;
    } catch (error) {
      failures.push(`cannot sign with ${identity.name}: ${errorText(error)}`);
    }
  }
  throw new CommandError(failures.join('\n'));
}
