import { randomBytes } from 'node:crypto';
import { reasonOf } from '@tserf/agent/experimental';
import {
  type AgentContext,
  bool,
  CommandError,
  type FlagTable,
  type Outcome,
  printLine,
  type Result,
  type RpcClient,
  showValue,
} from '@tserf/command';
import { planOf, restartFlags, rolloutResult, watchRollout } from '@tserf/rollout/commands';
import type { Progress } from '@tserf/rollout/protocol';
import { isInEffect } from '@tserf/rollout/protocol';
import { recipientNames, recipientsFlags } from '../../../shared/recipients/choose-recipients.js';
import { encryptSecret } from '../../../shared/secrets/encryption.js';
import { inspectionProtocol } from '../../app/inspection.js';
import { digestOf } from '../../secrets/manifest.js';
import { listNames, secretsResourceOf, valueLabel } from '../../secrets/names.js';
import { secretsProtocol } from '../../secrets/protocol.js';
import { askConfirmedBase } from './confirmed-base.js';
import { type ChangedNames, keptNames, nextManifest } from './next-manifest.js';
import { askOverview, isKnownUnreleased, type Overview, refuseIfSilent } from './overview.js';
import type { Values } from './read-values.js';
import { confirmRecipients } from './recipients.js';
import { allAtOnce, openSubmitter } from './submitter.js';

// There is no -to flag, because all nodes of an app have the same secrets.
const { to: _to, ...paceFlags } = restartFlags;

/** The flags of `set` and `unset`. */
export const changeFlags = {
  ...recipientsFlags,
  'no-restart': bool('Only store the change. The next deploy or restart applies it.', false),
  'allow-offline': bool(
    "Proceed even if half or more of the app's nodes are offline. An earlier change that only they know is lost.",
    false,
  ),
  ...paceFlags,
} satisfies FlagTable;

interface SecretsChange extends ChangedNames {
  /** Called once the recipients are known, because it may prompt the user. */
  readValues?(): Promise<Values>;
}

/**
 * Changes an app's secrets with one signature and one rollout. Nothing changes before the rollout
 * starts, and from then on the command only watches.
 */
export async function commitChange(
  context: AgentContext<typeof changeFlags>,
  client: RpcClient,
  change: SecretsChange,
): Promise<Outcome> {
  const { flags, io } = context;
  const { app } = change;
  const resource = secretsResourceOf(app);
  const overview = await askOverview(client, app);
  refuseIfSilent(app, overview.silent);
  // Without a majority, the nodes that respond may all have missed the last change.
  if (overview.offline.length >= overview.nodes.length && !flags['allow-offline'])
    throw new CommandError(
      `nothing was changed, because ${app} is offline on ${listNames(overview.offline)}, and a change of its secrets that the other nodes have missed would be lost. Start or retire the offline nodes, or check "tserf secret list ${app}" and repeat the command with -allow-offline`,
    );
  // Detect a wrong name before prompting for anything.
  keptNames(overview.base, change);
  const submitter = await openSubmitter(context, client, resource);
  if (overview.secrets.length === 0 && (await isForHooks(client, overview)))
    printLine(
      io.stderr,
      `Note: only the hooks of ${app} receive its secrets, not a web server or a service that they restart.`,
    );
  const { all, live } = await confirmRecipients(context, client, overview);
  if (change.set.length > 0) printLine(io.stderr, `Encrypting for ${recipientNames(all)}`);
  const { encrypted, content } = await encrypt(
    change,
    all.map(({ key }) => key),
  );

  const restartsOwner = !flags['no-restart'];
  const version = randomBytes(4).toString('hex');
  const update = { type: 'update', resource, version, to: {}, content, restartsOwner } as const;
  const allowRejections = flags['new-recipients'] === 'skip';
  const plan = { ...(restartsOwner ? planOf(flags) : allAtOnce), allowRejections };
  const pace = { plan, waits: !flags['no-queue'] };
  // `update` only holds the place in the queue. Its files are staged once its turn has come.
  const rebase = async () => {
    const base = await askConfirmedBase(client, app, live, io);
    const files = nextManifest(base, keptNames(base, change), encrypted);
    const staged = await submitter.stage({ ...(files && { files }), content }, update, {
      isQuiet: true,
    });
    return { ...staged, restartsOwner };
  };
  const rollout = await submitter.submit(update, { ...pace, rebase });
  const progress = await watchRollout(submitter, rollout);
  if (change.set.length > 0 && isInEffect(progress?.end?.result))
    for (const warning of await askOverridden(client, overview))
      printLine(io.stderr, showValue(`Warning: ${warning}`));
  if (progress === undefined) return 1;
  // The first deploy may have been ahead in the queue, so this is asked last.
  const isUnreleased = await isKnownUnreleased(client, app).catch(() => false);
  return resultOf(change, progress, { isReleased: !isUnreleased, isStopped: overview.isStopped });
}

/** Never rejects, because the secrets have been set by now. */
async function askOverridden(client: RpcClient, { app, nodes }: Overview): Promise<Set<string>> {
  const asking = client.ask(
    inspectionProtocol.queries.overridden,
    { app },
    { nodes, timeoutMs: 3_000 },
  );
  const warnings = new Set<string>();
  try {
    for await (const reply of asking)
      if (reply.status === 'ok' && reply.output) warnings.add(reply.output);
  } catch (error) {
    warnings.add(`cannot tell whether a secret overrides 'env': ${reasonOf(error)}`);
  }
  return warnings;
}

async function isForHooks(client: RpcClient, { app, nodes }: Overview): Promise<boolean> {
  const options = { nodes: nodes.slice(0, 1), timeoutMs: 3_000 };
  for await (const reply of client.ask(secretsProtocol.queries.isForHooks, { app }, options))
    if (reply.status === 'ok') return reply.output;
  return false;
}

async function encrypt({ app, unset, readValues }: SecretsChange, keys: readonly string[]) {
  const encrypted = new Map<string, Uint8Array>();
  const set: Record<string, string> = {};
  let secretFor = '';
  for (const [name, value] of (await readValues?.()) ?? []) {
    const { bytes, hints } = await encryptSecret(valueLabel(app, name), value, keys);
    encrypted.set(name, bytes);
    set[name] = digestOf(bytes);
    secretFor = hints;
  }
  return { encrypted, content: { set, unset, secretFor } };
}

function resultOf(
  { app, set, unset }: ChangedNames,
  progress: Progress,
  { isReleased, isStopped }: { readonly isReleased: boolean; readonly isStopped: boolean },
): Result {
  const result = rolloutResult(progress);
  const names = [...set, ...unset];
  const committed = isInEffect(progress.end?.result);
  const lines = [result.text];
  if (committed) {
    lines.push(`${set.length > 0 ? 'Set' : 'Unset'} ${listNames(names)}`);
    if (isStopped) lines.push(`${app} is stopped, so the change applies when it starts`);
    else if (!isReleased)
      lines.push(`${app} has no release yet, so the change applies from its next deploy`);
    else if (progress.spec.type === 'update' && !progress.spec.restartsOwner)
      lines.push(`To apply the change, run "tserf deploy restart ${app}"`);
  }
  const json = { ok: result.exitCode === 0, app, names, committed, rollout: result.json ?? null };
  return { ...result, text: lines.join('\n'), json };
}
