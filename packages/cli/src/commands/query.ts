import type { CommandContext, Io, Outcome, RpcClient } from '@tserf/command';
import {
  agentFlags,
  bool,
  choice,
  defineCommand,
  duration,
  type FlagTable,
  findTargets,
  integer,
  list,
  pairs,
  printLine,
  printText,
  showText,
  showValue,
  toFlag,
  withAgent,
} from '@tserf/command';
import { onlyTserf } from '@tserf/core/internal';
import { goText } from '../format/go-text.js';
import { mayExceedPacket, payloadFlag, readPayload } from './payload.js';
import { streamUpdates } from './query-updates.js';
import { isSigned, signFlags, signPayload } from './sign-payload.js';

const MAX_RELAY_FACTOR = 255;
const NEWLINE = 0x0a;

/**
 * Matches a line break followed by a line that imitates this command's output. Any prefix is
 * allowed, because it could be invisible.
 */
const FORGED_LINE = /[\r\n](?=[^\r\n]*?(?:(?:Ack|Response) from '|Total (?:Acks|Responses): ))/g;

const flags = {
  ...toFlag,
  node: list('NODE', 'Query only this member, as in Serf.'),
  tag: pairs(
    'KEY=REGEX',
    'Query only members with a matching tag. As in Serf, the pattern may match part of the value. With several -tag flags, all must match.',
  ),
  timeout: duration(
    'DURATION',
    'How long to wait for responses. Default: a few seconds, depending on the size of the cluster.',
    0,
  ),
  early: bool(
    'Exit as soon as every member has responded. With -early=false, or against a Serf agent, the command waits for the timeout.',
    true,
  ),
  'no-ack': bool('Do not ask members to acknowledge the query.', false),
  'relay-factor': integer(
    'N',
    'Also send each response through N other members, for networks that lose packets; 0 to 255.',
    0,
  ),
  encoding: choice('ENCODING', 'How to show responses: "text", or "base64" for binary data.', [
    'text',
    'base64',
  ]),
  ...signFlags,
  ...payloadFlag,
  ...agentFlags,
} satisfies FlagTable;

type QueryContext = CommandContext<typeof flags>;

export const command = defineCommand({
  usage: 'query [options] name [payload]',
  description:
    'Sends a query to all members, or to those that the options select, and shows their acknowledgements and responses. The responses come from the event handlers of the agents, or from RPC clients.',
  flags,
  hasPayload: true,
  examples: [
    ['tserf query load', 'Query every member.'],
    [
      'tserf query -to role=web -timeout=1s load',
      'Query the web servers, and wait a second at most.',
    ],
    ['tserf query -format=json load | jq .Responses', 'Read the responses in a script.'],
  ],
  check({ flags }) {
    if (flags.node.length + flags.tag.length === 0) return undefined;
    if (Object.keys(flags.to).length > 0) return 'Use either -to, or -node and -tag.';
    return isSigned(flags) ? 'Select the members for a signed query with -to.' : undefined;
  },
  async run(context) {
    const { flags, io } = context;
    const [name = '', argument] = context.args;
    const relayFactor = flags['relay-factor'];
    if (relayFactor < 0 || relayFactor > MAX_RELAY_FACTOR) {
      printLine(io.stdout, `Relay factor must be between 0 and ${MAX_RELAY_FACTOR}`);
      return 1;
    }
    let payload = await readPayload(argument, flags['payload-file'], io);
    const serfFilters = { filterNodes: flags.node, filterTags: Object.fromEntries(flags.tag) };
    const isTargeted = Object.keys(flags.to).length > 0;

    return withAgent(
      context,
      'Error sending query',
      async (client) => {
        const filters = isTargeted ? (await findTargets(client, flags.to)).filters : serfFilters;
        if (isSigned(flags)) {
          const command = { action: 'query', resource: name, to: flags.to };
          payload = await signPayload(context, client, command, payload);
          filters.filterTags = { ...filters.filterTags, ...onlyTserf };
        }
        const ask = () =>
          client.query(name, payload, {
            ...filters,
            timeoutMs: flags.timeout,
            requestAck: !flags['no-ack'],
            relayFactor,
            early: flags.early,
          });
        const outcome = await printUpdates(ask, client, context);
        if (!isSigned(flags) && mayExceedPacket(name, payload))
          printLine(
            io.stderr,
            'Warning: the query may not fit in a gossip packet, and then reaches no other member.',
          );
        return outcome;
      },
      { scope: 'cluster' },
    );
  },
});

/**
 * Prints each update as it arrives, unless the format is JSON. The result contains the totals
 * (text) or all updates (JSON).
 */
async function printUpdates(
  ask: () => ReturnType<RpcClient['query']>,
  client: RpcClient,
  context: QueryContext,
): Promise<Outcome> {
  const { args, flags, io } = context;
  const acks: string[] = [];
  const responses: [from: string, text: string][] = [];
  const end = await streamUpdates(ask, client, io, {
    onStart: () => printText(context, `Query '${args[0]}' dispatched`),
    onUpdate(update) {
      const { from } = update;
      if (update.type === 'ack') {
        acks.push(from);
        return printText(context, `Ack from '${showValue(from)}'`);
      }
      const payload = Buffer.from(update.payload ?? []);
      const body = flags.encoding === 'base64' ? Buffer.from(payload.toString('base64')) : payload;
      responses.push([from, goText(body)]);
      if (flags.format === 'text') printResponse(io, from, body);
    },
  });
  if (end === 'interrupted') return 1;
  const totalAcks = flags['no-ack'] ? '' : `Total Acks: ${acks.length}\n`;
  // Go encodes a nil slice as null.
  const json = { Acks: acks.length === 0 ? null : acks, Responses: new Map(responses) };
  return { text: `${totalAcks}Total Responses: ${responses.length}`, json };
}

/**
 * Prints a response without its trailing newline. Any member could have sent it, so line breaks
 * that would forge a line of this command's output are escaped. Apart from that, a pipe gets the
 * exact bytes. On a terminal, control characters are escaped.
 */
function printResponse({ stdout }: Io, from: string, payload: Buffer): void {
  const prefix = `Response from '${showValue(from)}': `;
  const lines = payload.at(-1) === NEWLINE ? payload.subarray(0, -1) : payload;
  // Latin-1 round-trips every byte.
  const body = Buffer.from(lines.toString('latin1').replace(FORGED_LINE, showValue), 'latin1');
  if (stdout.isTTY === true) printLine(stdout, prefix + showText(body.toString()));
  // Use a single write so that a reader gets the whole line.
  else stdout.write(Buffer.concat([Buffer.from(prefix), body, Buffer.of(NEWLINE)]));
}
