import { randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { errorText } from '@tserf/core/internal';
import {
  checkKey,
  commandLifetimeMs,
  joinSignedText,
  type OperatorsReport,
  operatorsQuery,
  parseOperatorsReport,
  parseTrust,
  readKeyLine,
  roleFor,
  type SignedCommand,
  type Subject,
  type Trust,
  type Verdict,
} from '@tserf/signing';
import type { RpcClient } from '../connection/rpc-client.js';
import { CommandError, printLine, showValue } from '../output/output.js';
import { findIdentities, type Identity, signWith } from './identities.js';
import { unreadableReport } from './operator-reports.js';
import type { SignerContext } from './sign-flags.js';

/** A command without the fields that all have. `atMs` is the present time by default. */
export type Unsigned = Subject &
  Pick<SignedCommand, 'to'> & { readonly atMs?: number; readonly [field: string]: unknown };

/** None of the keys of the user has the role. */
export class NoKeyError extends CommandError {}

/**
 * Finds an SSH key of the user for commands about a subject. The returned function signs one, and resolves to its text. The agent only helps
 * to find the key and the trust domain.
 *
 * @throws {CommandError}
 */
export async function findSigner(
  { flags, io }: SignerContext,
  client: RpcClient,
  subject: Subject,
): Promise<(fields: Unsigned) => Promise<string>> {
  const report = await askOperators(client);
  const trustDomain = flags['trust-domain'] || io.env['TSERF_TRUST_DOMAIN'] || report?.trustDomain;
  if (trustDomain === undefined)
    throw new CommandError(
      "the agent has no setting 'operators': use another, or give -trust-domain",
    );
  const role = roleFor(subject);
  const path = flags.identity || io.env['TSERF_IDENTITY'];
  const identity = path
    ? await keyOrCertificate(path, role, report)
    : choose(await findIdentities(io), role, trustOf(report));
  return async (fields) => {
    printLine(io.stderr, `Signing ${showValue(role)} for the cluster '${showValue(trustDomain)}'`);
    const { atMs = Date.now() } = fields;
    const id = randomBytes(9).toString('base64url');
    const message = JSON.stringify({
      trustDomain,
      id,
      atMs,
      expiresMs: atMs + commandLifetimeMs,
      ...fields,
    });
    return joinSignedText(message, await signWith(identity, { message, role }, io));
  };
}

/** Finds a key, and signs one command with it. */
export async function signCommand(
  context: SignerContext,
  client: RpcClient,
  fields: Unsigned,
): Promise<string> {
  return (await findSigner(context, client, fields))(fields);
}

/**
 * What the connected agent says about its operators; undefined if it has no setting `operators`.
 *
 * @throws {CommandError} If its answer is missing or invalid.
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
  throw new CommandError('the agent did not say who its operators are');
}

function trustOf(report: OperatorsReport | undefined): Trust | undefined {
  if (report?.problem !== undefined) throw new CommandError(report.problem);
  try {
    return report?.texts && parseTrust(report.texts, report.files);
  } catch (error) {
    throw new CommandError(errorText(error));
  }
}

/** As for ssh, a key stands for the certificate beside it, too. The certificate signs, unless the key itself is known to have the role. */
async function keyOrCertificate(path: string, role: string, report: OperatorsReport | undefined) {
  const certificate = `${path}-cert.pub`;
  try {
    const line = (await readFile(certificate, 'utf8')).trim();
    const { certificate: _, ...key } = readKeyLine(line);
    const trust = trustOf(report);
    if (trust === undefined || checkKey(key, role, Date.now(), trust).refusal !== undefined)
      return { path: certificate, line };
  } catch {
    // There is no certificate that nodes can check.
  }
  return { path };
}

function choose(identities: readonly Identity[], role: string, trust: Trust | undefined): Identity {
  const verdicts = identities.map(({ line }): Verdict => {
    try {
      return trust === undefined ? {} : checkKey(readKeyLine(line), role, Date.now(), trust);
    } catch (error) {
      return { refusal: `one of your keys cannot sign commands: ${errorText(error)}` };
    }
  });
  const chosen = identities[verdicts.findIndex(({ refusal }) => refusal === undefined)];
  if (chosen !== undefined) return chosen;
  const { refusal } =
    verdicts.find(({ signer }) => signer !== undefined) ??
    verdicts[identities.findIndex(({ line }) => line.includes('-cert-v01@'))] ??
    verdicts[0] ??
    {};
  throw new NoKeyError(
    refusal === undefined
      ? 'the command needs a signature, and neither ssh-agent nor ~/.ssh has a key (name one with -identity)'
      : `${refusal} (see "tserf operators", or name another key with -identity)`,
  );
}
