import { readFile } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import { byCodePoint, errorText } from '@tserf/agent/experimental';
import type { Io } from '@tserf/command';
import {
  CommandError,
  choice,
  type FlagTable,
  type FlagValues,
  isConfirmed,
  printLine,
  showValue,
  text,
} from '@tserf/command';
import { countNodes, namedTrustDomain } from '@tserf/command/experimental';
import { serversFile } from '@tserf/command/ssh';
import type { ClaimedKeys } from '../secrets/claims.js';
import { recipientsLimit } from '../secrets/encryption.js';
import { checkHost } from './known-hosts.js';
import { type Recipient, readRecipients, recipientsFile } from './recipients-file.js';

export const recipientsFlags = {
  recipients: text(
    'FILE',
    'File of node keys that you have confirmed for secrets. Default: $TSERF_RECIPIENTS, or ~/.config/tserf/recipients.',
  ),
  'new-recipients': choice(
    'WHAT',
    'How to handle nodes that are not in the recipients file: "ask", "skip", or "accept". With "accept", any member that advertises the selected tags is trusted.',
    ['ask', 'skip', 'accept'],
  ),
  'known-hosts': text(
    'FILE',
    "File of SSH host keys used to verify the keys of new recipients. Default: ssh's known hosts files.",
  ),
} satisfies FlagTable;

export interface RecipientsContext {
  readonly flags: FlagValues<typeof recipientsFlags> & {
    readonly 'trust-domain': string | undefined;
  };
  readonly io: Io;
  /** The command that prints a node's own key, such as `tserf push key`. */
  readonly keyCommand: string;
  /** A command that only confirms recipients, for users whose standard input is already in use. */
  readonly confirmCommand?: string;
}

/**
 * Decides who can read a secret: the nodes in the recipients file, plus any that the user confirms
 * now. The agent and the members only propose keys.
 *
 * @param expected The nodes that are known to run the plugin. If one of them is silent and not yet
 *   confirmed, it would be left out, which takes `-new-recipients=skip`.
 * @throws {CommandError} If a key has changed or has an invalid signature, the user does not
 *   confirm, or there are no recipients.
 */
export async function chooseRecipients(
  context: RecipientsContext,
  { path, to }: Pick<Recipient, 'path' | 'to'>,
  claimed: ClaimedKeys,
  expected: readonly string[] = [],
): Promise<{ readonly known: readonly Recipient[]; readonly added: readonly Recipient[] }> {
  const { flags, io, keyCommand } = context;
  const printNote = (line: string) => printLine(io.stderr, showValue(line));
  if (claimed.claims.length > recipientsLimit)
    throw new CommandError(
      `more than ${recipientsLimit} nodes have these tags (narrow the selection with -to)`,
    );
  if (new Set(claimed.claims.map(({ node }) => node)).size < claimed.claims.length)
    throw new CommandError('the agent reported two keys for one node: do not trust this agent');
  const file = recipientsFile(flags.recipients, io);
  const all = await readRecipients(file);
  const cluster = clusterOf(context, all, claimed);
  // Nodes with different roles may have different secrets at the same path, so also match on `to`.
  const known = all.filter(
    (each) =>
      each.cluster === cluster && each.path === path && isDeepStrictEqual(each.to, { ...to }),
  );
  const unknown = claimed.claims
    .filter(({ node, key }) => !known.some((each) => each.node === node && each.key === key))
    .sort((one, other) => byCodePoint(one.node, other.node));
  const skips = flags['new-recipients'] === 'skip';
  for (const { node, reason } of claimed.silent) {
    if (known.some((each) => each.node === node)) continue;
    const problem = `${word(node)} did not report its key (${reason.slice(0, 200)})`;
    if (expected.includes(node) && !skips)
      throw new CommandError(
        showValue(
          `nothing was sent: ${problem}. Try again, or leave the node out with -new-recipients=skip`,
        ),
      );
    printNote(`${word(node)} did not report a key, and will not be able to read the secret`);
  }
  for (const { node, key } of unknown) {
    if (!known.some((each) => each.node === node)) continue;
    const warning = `THE KEY OF ${node} HAS CHANGED to ${word(key)}. Another member may be using its name.`;
    const remedy = `If "${keyCommand}" on that machine prints this key, delete the node's lines from ${file}. Otherwise, use -new-recipients=skip.`;
    if (!skips) throw new CommandError(showValue(`${warning} ${remedy}`));
    printNote(warning);
  }
  for (const { node } of known) {
    if (claimed.claims.some((each) => each.node === node)) continue;
    const isSilent = claimed.silent.some((each) => each.node === node);
    const absence = isSilent ? 'did not respond' : 'is offline or no longer a target';
    printNote(
      `${node} ${absence}, but will still be able to read the secret. To revoke its access, remove the node from ${file}`,
    );
  }
  if (unknown.length > 0) {
    const proofs = skips ? [] : await checkHosts(context, cluster, unknown);
    const heading = skips ? 'Skipping new' : 'New';
    printNote(`${heading} recipients of ${path} in the cluster '${word(cluster)}':`);
    for (const [index, { node, key }] of unknown.entries()) {
      const host = proofs[index];
      const where = host === undefined || host === node ? '' : ` (${word(host)})`;
      // Print the verdict before the node name, so that a crafted name cannot imitate it.
      printNote(`  ${host ? 'known host' : 'UNPROVEN  '}  ${word(key)}  ${word(node)}${where}`);
    }
    const unsigned = proofs.filter((host) => host === undefined).length;
    if (flags['new-recipients'] === 'ask') await confirm(context, unknown.length, unsigned);
  }
  const added = skips ? [] : unknown.map(({ node, key }) => ({ node, key, path, to, cluster }));
  if (known.length + added.length === 0)
    throw new CommandError(`no confirmed node accepts ${path}`);
  return { known, added };
}

/** The names of recipients, safe for a terminal. */
export function recipientNames(recipients: readonly Recipient[]): string {
  return recipients.map(({ node }) => word(node)).join(', ');
}

/**
 * Escapes a string supplied by a member. Spaces are escaped as well, because they could be used to
 * fill a terminal row and forge the next one.
 */
function word(text: string): string {
  const escaped = (each: string) => `\\u${each.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return showValue(text.slice(0, 128)).replace(/[^!-~]/g, escaped);
}

/** Returns, for each claim, the known host that signed it, or undefined. */
async function checkHosts(
  { flags: { 'known-hosts': file }, io }: RecipientsContext,
  cluster: string,
  claims: ClaimedKeys['claims'],
): Promise<(string | undefined)[]> {
  if (file)
    await readFile(file).catch((error) => {
      throw new CommandError(`cannot read the known hosts file: ${errorText(error)}`);
    });
  const addressFiles = ['~/.ssh/config', serversFile(io.env) ?? []].flat().join(' or ');
  const hosts = [];
  for (const { node, key, proof } of claims) {
    const { host, isSigned } = await checkHost({ cluster, node, key, proof }, file, io);
    if (isSigned === false)
      throw new CommandError(
        showValue(
          `THE KEY OF ${node} IS NOT SIGNED BY THE KNOWN HOST ${host}, or its host key is revoked. Another member may be using its name. If the host key has changed, update ${file || 'known_hosts'}, run "tserf init" on the node, and restart its agent. If the node has moved, correct its address in ${addressFiles}. Otherwise, use -new-recipients=skip.`,
        ),
      );
    hosts.push(isSigned ? host : undefined);
  }
  return hosts;
}

/**
 * Determines which cluster a secret is for. The agent must not be allowed to choose between the
 * clusters in the recipients file, or it could trick the user into encrypting one cluster's secret
 * for another cluster's nodes.
 */
function clusterOf(
  { flags, io }: RecipientsContext,
  all: readonly Recipient[],
  { cluster }: ClaimedKeys,
) {
  const named = namedTrustDomain(flags['trust-domain'], io.env);
  if (named) return named;
  if (all.every((each) => each.cluster === cluster)) return cluster;
  throw new CommandError(
    'the recipients file lists other clusters: specify the name of this cluster with -trust-domain or $TSERF_TRUST_DOMAIN',
  );
}

async function confirm(context: RecipientsContext, count: number, unsigned: number) {
  const { io, keyCommand, confirmCommand } = context;
  const how = confirmCommand === undefined ? '' : ` (as with "${confirmCommand}")`;
  const compare = `No known SSH host has signed the key for ${countNodes(unsigned)}: compare each key with the output of "${keyCommand}" on its node.`;
  if (unsigned > 0) printLine(io.stderr, compare);
  printLine(
    io.stderr,
    'Any member can claim any tags, so check that you expect every node listed.',
  );
  if (io.onKey && (await isConfirmed(io, `Allow ${countNodes(count)} to read the secret?`, false)))
    return;
  throw new CommandError(
    io.onKey
      ? 'nothing was sent (with -new-recipients=skip, the secret is sent only to nodes that you have already confirmed)'
      : `nothing was sent: confirm the new recipients in a terminal${how}, or use -new-recipients=skip or -new-recipients=accept`,
  );
}
