import { isDeepStrictEqual } from 'node:util';
import { byCodePoint } from '@tserf/core/internal';
import type { ClaimedKeys } from '@tserf/handlers/config-push';
import { choice, type FlagTable, type FlagValues, text } from '../flags.js';
import type { Io } from '../io.js';
import { isConfirmed } from '../operations/confirm.js';
import { CommandError, printLine, showValue } from '../output.js';
import { countNodes } from '../rollout-view.js';
import { checkHost } from './known-hosts.js';
import { type Receiver, readReceivers, receiversFile } from './receivers-file.js';

export const receiversFlags = {
  receivers: text(
    'FILE',
    'The keys that you have confirmed for secrets. Default: $TSERF_RECEIVERS, else ~/.config/tserf/receivers.',
  ),
  'new-receivers': choice(
    'WHAT',
    'For nodes that are not in this file: "ask", "skip", or "accept", which trusts every member that claims the tags.',
    ['ask', 'skip', 'accept'],
  ),
  'known-hosts': text(
    'FILE',
    'The SSH host keys that sign the keys of new receivers. Default: those that ssh knows.',
  ),
} satisfies FlagTable;

export interface ReceiversContext {
  readonly flags: FlagValues<typeof receiversFlags> & { readonly 'orders-for': string | undefined };
  readonly io: Io;
}

/**
 * Decides who can read a secret: those in the receivers file, and those that the user adds now. The agent and the members only propose keys.
 *
 * @throws {CommandError} when a key has changed or has a false signature, the user does not confirm, or there is no receiver
 */
export async function chooseReceivers(
  context: ReceiversContext,
  { path, to }: Pick<Receiver, 'path' | 'to'>,
  claimed: ClaimedKeys,
): Promise<{ readonly known: readonly Receiver[]; readonly added: readonly Receiver[] }> {
  const { flags, io } = context;
  const tell = (line: string) => printLine(io.stderr, showValue(line));
  const file = receiversFile(flags.receivers, io);
  const all = await readReceivers(file);
  const cluster = clusterOf(context, all, claimed);
  // Roles may have different secrets at the same path.
  const known = all.filter(
    (each) =>
      each.cluster === cluster && each.path === path && isDeepStrictEqual(each.to, { ...to }),
  );
  const unknown = claimed.claims
    .filter(({ node, key }) => !known.some((each) => each.node === node && each.key === key))
    .sort((one, other) => byCodePoint(one.node, other.node));
  const skips = flags['new-receivers'] === 'skip';
  for (const { node, key } of unknown) {
    if (!known.some((each) => each.node === node)) continue;
    const warning = `THE KEY OF ${node} HAS CHANGED to ${key}. Another member may be using its name.`;
    const remedy = `If "tserf push key" on that machine prints this key, delete its lines in ${file}. Otherwise, use -new-receivers=skip.`;
    if (!skips) throw new CommandError(showValue(`${warning} ${remedy}`));
    tell(warning);
  }
  for (const { node } of known)
    if (!claimed.claims.some((each) => each.node === node))
      tell(`${node} did not answer, but can read the secret. To end this, delete it in ${file}`);
  if (unknown.length > 0) {
    tell(`${skips ? 'Skipping new' : 'New'} receivers of ${path} in the cluster '${cluster}':`);
    const unsigned = await showNew(context, cluster, unknown);
    if (flags['new-receivers'] === 'ask') await confirm(io, unknown.length, unsigned);
  }
  const added = skips ? [] : unknown.map(({ node, key }) => ({ node, key, path, to, cluster }));
  const names = [...known, ...added].map(({ node }) => node);
  if (names.length === 0)
    throw new CommandError(`no confirmed node has these tags and accepts ${path}`);
  tell(`Encrypting for ${names.join(', ')}`);
  return { known, added };
}

/** Lists new receivers, and returns how many of them no known host has signed. The verdict comes first, because a name can imitate it. */
async function showNew(
  { flags, io }: ReceiversContext,
  cluster: string,
  claims: ClaimedKeys['claims'],
): Promise<number> {
  let unsigned = 0;
  for (const { node, key, proof } of claims) {
    const { host, isSigned } = await checkHost(
      { cluster, node, key, proof },
      flags['known-hosts'],
      io,
    );
    if (isSigned === false && flags['new-receivers'] !== 'skip')
      throw new CommandError(
        showValue(
          `THE KEY OF ${node} IS NOT SIGNED BY THE KNOWN HOST ${host}, or its host key is revoked. Another member may be using its name. If the host key has changed, run "tserf init" there and restart the agent. Otherwise, use -new-receivers=skip.`,
        ),
      );
    if (!isSigned) unsigned += 1;
    const where = isSigned && host !== node ? ` (${host})` : '';
    printLine(
      io.stderr,
      showValue(`  ${isSigned ? 'known host' : 'UNPROVEN  '}  ${key}  ${node}${where}`),
    );
  }
  return unsigned;
}

/** An agent that could choose between the clusters in the file would get the secret of one encrypted for the nodes of another. */
function clusterOf(
  { flags, io }: ReceiversContext,
  all: readonly Receiver[],
  { cluster }: ClaimedKeys,
) {
  const named = flags['orders-for'] || io.env['TSERF_ORDERS_FOR'];
  if (named) return named;
  if (all.every((each) => each.cluster === cluster)) return cluster;
  throw new CommandError(
    'you push secrets to several clusters: name this one with -orders-for or $TSERF_ORDERS_FOR',
  );
}

async function confirm(io: Io, count: number, unsigned: number): Promise<void> {
  const compare = `No known SSH host has signed for ${countNodes(unsigned)}: compare with "tserf push key" there.`;
  if (unsigned > 0) printLine(io.stderr, compare);
  printLine(io.stderr, 'Any member can claim tags, so check that each name belongs here.');
  if (io.onKey && (await isConfirmed(io, `May ${countNodes(count)} read the secret?`, false)))
    return;
  throw new CommandError(
    'nothing was sent: confirm the new receivers in a terminal, or give -new-receivers=skip or -new-receivers=accept',
  );
}
