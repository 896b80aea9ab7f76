import type { JsonValue, Result, RpcClient } from '@tserf/command';
import {
  agentFlags,
  alignColumns,
  askPlugin,
  defineCommand,
  duration,
  showValue,
  withAgent,
} from '@tserf/command';
import type { HistoryEntry } from '../protocol/messages.js';
import { verifyFlags } from './audit/verify-flags.js';
import { deployKind, pushKind, type RolloutKind } from './define-command.js';
import { countNodes } from './progress-text.js';

const sample = [
  {
    id: '',
    resource: '',
    action: '',
    version: '',
    by: '',
    coordinator: '',
    endedMs: 0,
    result: '',
    'reason?': '',
    nodes: [''],
  },
];

type Entry = HistoryEntry & { readonly command: string };

const weekMs = 7 * 86_400_000;

export const command = defineCommand({
  usage: 'history [options] [file ...]',
  argument: 'file',
  description: [
    'Shows the deploys and pushes of the cluster: who changed what, when, and with which result. Asks all members; any agent with one of these plugins can answer.',
    'With -verify, checks that operators have signed what the audit logs say. To fetch the logs of members, your SSH key needs the role audit@tserf. Files need no agent, and - is standard input. Exits with 1 when a record is invalid or a log cannot be read.',
  ],
  flags: {
    since: duration(
      'DURATION',
      'Only what finished within this time, such as 24h. Default: a week, and everything for -verify.',
    ),
    ...verifyFlags,
    ...agentFlags,
  },
  examples: [
    ['tserf history -since 24h', 'Show the last day.'],
    ['tserf history -verify -operators operators audit.jsonl', 'Check the copy of an audit log.'],
  ],
  check({ flags, args, given }) {
    if (flags.verify) return undefined;
    if (args.length > 0) return `unexpected argument "${args[0]}" (files are for -verify)`;
    const flag = given.find(({ name }) => name !== 'verify' && name in verifyFlags);
    return flag && `-${flag.name} needs -verify`;
  },
  async run(context) {
    const { verify, since = verify ? Number.POSITIVE_INFINITY : weekMs } = context.flags;
    const sinceMs = Date.now() - since;
    if (verify) return (await import('./audit/verify.js')).verifyHistory(context, sinceMs);
    return withAgent(context, 'Error asking for the history', (client) => show(client, sinceMs));
  },
});

async function show(client: RpcClient, sinceMs: number): Promise<Result> {
  const both = await Promise.allSettled(
    [deployKind, pushKind].map((kind) => entriesOf(client, kind, sinceMs)),
  );
  const known = both.flatMap((each) => (each.status === 'fulfilled' ? [each.value] : []));
  // An agent may have only one of the plugins.
  if (known.length === 0) throw (both[0] as PromiseRejectedResult).reason;
  const entries = known.flat().sort((one, other) => one.endedMs - other.endedMs);
  const text = alignColumns(entries.map(lineOf)) || 'Nothing was changed in this time';
  return { text, json: entries as unknown as JsonValue };
}

async function entriesOf(client: RpcClient, kind: RolloutKind, sinceMs: number): Promise<Entry[]> {
  const request = { type: 'history', sinceMs };
  const entries = await askPlugin<HistoryEntry[]>(client, kind.plugin, request, sample);
  return entries.map((entry) => ({ ...entry, command: kind.command }));
}

function lineOf(entry: Entry): readonly string[] {
  const { endedMs, by, command, action, resource, version, result, reason, nodes } = entry;
  const isReconcile = action === 'reconcile';
  const target = [resource, version].filter((part) => part !== '');
  const what = {
    update: `${command} ${target.join(' ')}`,
    rollback: `rollback ${target.join(' → ')}`,
    reconcile: target.join(' '),
  }[action];
  const where = nodes.length === 1 ? nodes[0] : countNodes(nodes.length);
  const outcome = nodes.length === 0 ? result : `${result} on ${where}`;
  const why = reason === undefined ? '' : `: ${reason}`;
  return [timeText(endedMs), isReconcile ? action : by, what, outcome + why].map(showValue);
}

/** In local time, such as `Dec 24 02:10`. */
function timeText(ms: number): string {
  const month = { month: 'short' } as const;
  const day = { day: '2-digit' } as const;
  const time = { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' } as const;
  return new Date(ms).toLocaleString('en-US', { ...month, ...day, ...time }).replace(',', '');
}
