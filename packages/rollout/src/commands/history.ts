import {
  agentFlags,
  CommandError,
  defineCommand,
  duration,
  type Result,
  type RpcClient,
  showValue,
  withAgent,
} from '@tserf/command';
import { countNodes, fitTable, showLocalTime } from '@tserf/command/experimental';
import { briefReason, commandOf, type HistoryEntry } from '../protocol/history.js';
import { rolloutProtocol, rolloutTrait } from '../protocol/kind.js';
import { noResponseFrom } from '../protocol/limits.js';
import { verifyFlags } from './audit/verify-flags.js';
import { historyJson } from './json.js';

type Entry = HistoryEntry & { readonly command: string };

const weekMs = 7 * 86_400_000;

/** How far the clocks of a working cluster may differ. */
const clockSkewMs = 5 * 60_000;

const postdatedNote =
  'Entries marked (future) are ahead of this clock, so they may have happened before the entries above them.';

export const command = defineCommand({
  usage: 'history [options] [file ...]',
  argument: 'file',
  description: [
    'Shows the rollout history: who changed what, when, and with what result. Queries all members for each kind of rollout that the agent has a plugin for. Exits with 1 if entries may be missing, for example because a live node did not respond.',
    'With -verify, checks the operator signatures in the given audit logs instead (use - for standard input). This does not need an agent. Exits with 1 if a record is invalid or a log cannot be read.',
  ],
  flags: {
    since: duration(
      'DURATION',
      'Only include entries from this period, such as 24h. Default: one week, or everything with -verify.',
    ),
    ...verifyFlags,
    ...agentFlags,
  },
  examples: [
    ['tserf history -since=24h', 'Show the last 24 hours.'],
    ['tserf history -verify -operators=operators audit.jsonl', 'Verify a copy of an audit log.'],
  ],
  check({ flags, args, given }) {
    if (flags.verify)
      return args.length > 0
        ? undefined
        : '-verify requires at least one audit log file (run "tserf info" on a node to find its audit_log path)';
    if (args.length > 0) return `unexpected argument "${args[0]}" (file arguments require -verify)`;
    const flag = given.find(({ name }) => name !== 'verify' && name in verifyFlags);
    return flag && `-${flag.name} needs -verify`;
  },
  async run(context) {
    const { verify, since = verify ? Number.POSITIVE_INFINITY : weekMs } = context.flags;
    const sinceMs = Date.now() - since;
    if (verify) return (await import('./audit/verify.js')).verifyHistory(context, sinceMs);
    return withAgent(
      context,
      'Error retrieving the history',
      (client) => show(client, sinceMs, context.io.stdout.columns),
      { scope: 'cluster' },
    );
  },
});

async function show(
  client: RpcClient,
  sinceMs: number,
  columns: number | undefined,
): Promise<Result> {
  const handlers = await client.handlers();
  const requests = handlers.flatMap(({ name, plugin, traits, state }) =>
    plugin !== undefined && state !== 'inactive' && traits.includes(rolloutTrait)
      ? client.call(rolloutProtocol(plugin).requests.history, { sinceMs }, { handler: name })
      : [],
  );
  if (requests.length === 0)
    throw new CommandError('this agent has no rollout plugin: connect to an agent that has one');
  const histories = await Promise.all(requests);
  const omitted = histories.reduce((sum, history) => sum + history.omitted, 0);
  const entries = histories
    .flatMap(({ kind, entries }) =>
      entries.map((entry) => ({ ...entry, command: commandOf(entry, kind) })),
    )
    .sort((one, other) => one.endedMs - other.endedMs);
  const lines = fitTable(entries.map(lineOf), { columns }).flat();
  if (entries.some(isPostdated)) lines.push('', postdatedNote);
  const text = lines.join('\n') || 'No changes in this period';
  const json = entries.map((entry) => historyJson(entry, entry.command));
  const silences = new Set(
    histories.flatMap(({ silent, mismatch }) => noResponseFrom(silent, mismatch) ?? []),
  );
  const notes = [...silences].map((silence) => `Entries may be missing: ${showValue(silence)}`);
  for (const { plugin = '', traits, state } of handlers)
    if (state === 'inactive' && traits.includes(rolloutTrait))
      notes.push(`Entries may be missing: this agent doesn't run ${showValue(plugin)}`);
  if (omitted > 0) notes.push(`${omitted} older entries were omitted: choose a shorter -since`);
  return notes.length === 0 ? { text, json } : { text, json, note: notes.join('. '), exitCode: 1 };
}

function lineOf(entry: Entry): readonly string[] {
  const { endedMs, by, command, action, resource, version, result, nodes } = entry;
  const reason = briefReason(entry);
  const isReconcile = action === 'reconcile';
  const target = [resource, version].filter(Boolean);
  const what =
    entry.title ??
    {
      update: `${command} ${target.join(' ')}`,
      rollback: `rollback ${target.join(' → ')}`,
      restart: `restart ${resource}`,
      start: `start ${resource}`,
      stop: `stop ${resource}`,
      reconcile: target.join(' '),
      forget: `forget ${resource}`,
      remove: `remove ${resource}, keeping its data`,
      purge: `remove ${resource}, deleting its data`,
      unknown: `${command} ${target.join(' ')} (unknown action)`,
    }[action];
  const where = nodes.count === 1 ? nodes.names[0] : countNodes(nodes.count);
  const outcome = nodes.count === 0 ? result : `${result} on ${where}`;
  const why = reason === undefined ? '' : `: ${reason}`;
  // If the reason already starts with the result, as in "canceled by ada", print only the reason.
  const end = nodes.count === 0 && reason?.startsWith(`${result} `) ? reason : outcome + why;
  const time = showLocalTime(endedMs) + (isPostdated(entry) ? ' (future)' : '');
  return [time, isReconcile ? action : by, what, end].map(showValue);
}

function isPostdated({ endedMs }: Entry): boolean {
  return endedMs > Date.now() + clockSkewMs;
}
