import { type HandlerRecord, type Received, readHandlers } from '@tserf/client';
import { handlersQuery } from '@tserf/client/protocol';
import type { Io, Outcome, Result, RpcClient } from '@tserf/command';
import {
  alignColumns,
  bool,
  defineAgentCommand,
  failureText,
  printLine,
  showValue,
} from '@tserf/command';
import { byCodePoint } from '@tserf/core/internal';
import { handlerJson, handlerLine, handlerText } from '../format/handler-text.js';
import { eachUpdate } from './query-updates.js';

export const command = defineAgentCommand({
  usage: 'handlers [options]',
  description:
    "Shows the agent's event handlers: whether each is idle, running, hung or could not be set up, how many events wait, the last result and the last error.",
  flags: { all: bool('Show the handlers of all members, one line each.', false) },
  examples: [
    ['tserf handlers -all', 'The handlers of the whole cluster.'],
    [
      `tserf handlers -format=json | jq -r '.handlers[] | select(.problem) | .name'`,
      'The names of plugins with a problem.',
    ],
  ],
  failure: 'Error retrieving handlers',
  async run({ flags, io }, client) {
    try {
      return await (flags.all ? showAll(client, io) : showOwn(client));
    } catch (error) {
      const isUnknown = /^(Unsupported command|Queries cannot contain)/.test(failureText(error));
      if (!isUnknown) throw error;
      const text = 'this is an agent of Serf, which cannot list its handlers';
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

/** The handlers of a member, or why they are unknown. */
type Answer = readonly HandlerRecord[] | string;

async function showAll(client: RpcClient, io: Io): Promise<Outcome> {
  const answers = await askAll(client, io);
  if (answers === undefined) return 1;
  const nodes = [...answers].sort(([a], [b]) => byCodePoint(a, b));
  const rows: string[][] = [];
  const others: string[] = [];
  for (const [node, answer] of nodes) {
    if (typeof answer === 'string') others.push(`${showValue(node)}: ${answer}`);
    else if (answer.length === 0) others.push(`${showValue(node)}: no handlers`);
    else for (const each of answer) rows.push([showValue(node), ...handlerLine(each, Date.now())]);
  }
  const text = [...(rows.length > 0 ? [alignColumns(rows)] : []), ...others].join('\n');
  const members = nodes.map(([node, answer]) =>
    typeof answer === 'string'
      ? { node, handlers: null, reason: answer }
      : { node, handlers: answer.map(handlerJson) },
  );
  return { text, json: { members } };
}

/** Every member that runs acknowledges the question, but only agents of tserf answer it. */
async function askAll(client: RpcClient, io: Io): Promise<Map<string, Answer> | undefined> {
  const live = (await client.members()).filter(({ status }) => status === 'alive');
  const answers = new Map<string, Answer>(live.map(({ name }) => [name, 'does not respond']));
  const ask = () => client.query(handlersQuery, undefined, { requestAck: true, early: true });
  const end = await eachUpdate(ask, client, io, {
    take(update) {
      const { from } = update;
      if (update.type === 'response') answers.set(from, listIn(update));
      else if (typeof answers.get(from) !== 'object')
        answers.set(from, 'sent no list: it is not a tserf agent, or a plugin blocks it');
    },
  });
  return end === 'interrupted' ? undefined : answers;
}

function listIn(response: Received): Answer {
  try {
    return readHandlers(response.json());
  } catch {
    return 'sent a list that this version of tserf cannot read';
  }
}
