import type { HandlerRecord, Received } from '@tserf/client';
import { handlersQuery, readHandlers } from '@tserf/client/protocol';
import type { Io, Outcome, Result, RpcClient } from '@tserf/command';
import { bool, defineAgentCommand, printLine, showValue } from '@tserf/command';
import { alignColumns, failureText } from '@tserf/command/experimental';
import { byCodePoint } from '@tserf/core/internal';
import { handlerJson, handlerLine, handlerText } from '../format/handler-text.js';
import { streamUpdates } from './query-updates.js';

export const command = defineAgentCommand({
  usage: 'handlers [options]',
  description:
    "Shows the agent's event handlers: their state (idle, running, hung or failed during setup), queue length, last result and last error. For a plugin from a package, it shows the version, and whether another one awaits a restart.",
  flags: { all: bool('Show the handlers of all members, one line each.', false) },
  examples: [
    ['tserf handlers -all', 'List the handlers of the whole cluster.'],
    [
      `tserf handlers -format=json | jq -r '.handlers[] | select(.problem) | .name'`,
      'List the plugins that have a problem.',
    ],
  ],
  failure: 'Error retrieving handlers',
  async run({ flags, io }, client) {
    try {
      return await (flags.all ? showAll(client, io) : showOwn(client));
    } catch (error) {
      const isUnknown = /^(Unsupported command|Queries cannot contain)/.test(failureText(error));
      if (!isUnknown) throw error;
      const text = 'this is a Serf agent, which cannot list its handlers';
      printLine(io.stderr, `${text} (try "tserf info")`);
      return 1;
    }
  },
});

async function showOwn(client: RpcClient): Promise<Result> {
  const handlers = await client.handlers();
  const text =
    handlers.length === 0
      ? 'No handlers are configured'
      : handlers.map((handler) => handlerText(handler, Date.now())).join('\n');
  return { text, json: { handlers: handlers.map(handlerJson) } };
}

/** A member's handlers, or the reason they could not be listed. */
type MemberHandlers = readonly HandlerRecord[] | string;

const noAgent = 'not a tserf agent';

async function showAll(client: RpcClient, io: Io): Promise<Outcome> {
  const byMember = await askAll(client, io);
  if (byMember === undefined) return 1;
  const nodes = [...byMember].sort(([a], [b]) => byCodePoint(a, b));
  const rows: string[][] = [];
  const others: string[] = [];
  for (const [node, handlers] of nodes) {
    if (typeof handlers === 'string') others.push(`${showValue(node)}: ${handlers}`);
    else if (handlers.length === 0) others.push(`${showValue(node)}: no handlers`);
    else
      for (const each of handlers) rows.push([showValue(node), ...handlerLine(each, Date.now())]);
  }
  const text = [...(rows.length > 0 ? [alignColumns(rows)] : []), ...others].join('\n');
  const members = nodes.map(([node, handlers]) =>
    typeof handlers === 'string'
      ? { node, handlers: null, reason: handlers }
      : { node, handlers: handlers.map(handlerJson) },
  );
  return { text, json: { members } };
}

/**
 * Queries all live members for their handlers. Every member acks the query, but only tserf agents
 * respond to it.
 */
async function askAll(client: RpcClient, io: Io): Promise<Map<string, MemberHandlers> | undefined> {
  const live = (await client.members()).filter(({ status }) => status === 'alive');
  const byMember = new Map<string, MemberHandlers>(
    live.map(({ name, hasNoAgent }) => [name, hasNoAgent ? noAgent : 'did not respond']),
  );
  const ask = () => client.query(handlersQuery, undefined, { requestAck: true, early: true });
  const end = await streamUpdates(ask, client, io, {
    onUpdate(update) {
      const { from } = update;
      if (update.type === 'response') byMember.set(from, parseHandlers(update));
      else if (typeof byMember.get(from) !== 'object' && byMember.get(from) !== noAgent)
        byMember.set(
          from,
          'did not list its handlers: it is not a tserf agent, or a plugin is blocking the agent',
        );
    },
  });
  return end === 'interrupted' ? undefined : byMember;
}

function parseHandlers(response: Received): MemberHandlers {
  try {
    return readHandlers(response.json());
  } catch {
    return 'sent a list that this version of tserf cannot read';
  }
}
