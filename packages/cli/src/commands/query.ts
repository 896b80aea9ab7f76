import { onlyTserf } from '@tserf/core/internal';
import { defineCommand, printUsageError } from '../command.js';
import type { CommandContext } from '../command-types.js';
import { bool, choice, duration, type FlagTable, integer, list, pairs } from '../flags.js';
import { formatJson, goText } from '../format/json.js';
import type { Io } from '../io.js';
import { printLine, showText, showValue } from '../output.js';
import { payloadFlag, readPayload } from '../payload.js';
import { eachUpdate, type UpdateTaker } from '../query-updates.js';
import { findReceivers, toFlag } from '../receivers.js';
import { agentFlags, withAgent } from '../rpc.js';
import { isSigned, signFlags } from '../signing/sign-flags.js';

const LARGEST_RELAY_FACTOR = 255;
const NEWLINE = 0x0a;

const flags = {
  ...toFlag,
  node: list('NODE', 'Ask only this member, as in Serf.'),
  tag: pairs(
    'KEY=REGEX',
    'Ask only members with a matching tag, as in Serf: the pattern may match a part of the value. All must match.',
  ),
  timeout: duration(
    'DURATION',
    'How long to wait for responses. Default: some seconds, depending on the size of the cluster.',
    0,
  ),
  early: bool(
    'End as soon as every member has responded, instead of after the timeout. Needs a tserf agent.',
    false,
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
    'Sends a query to all members, or to those that the options select, and shows their acknowledgements and responses. The responses come from the event handlers of the agents, or from programs that listen over RPC.',
  flags,
  hasPayload: true,
  examples: [
    ['tserf query load', 'Ask every member.'],
    [
      'tserf query -to role=web -timeout=1s -early load',
      'Ask the web servers, and end when all have responded.',
    ],
    ['tserf query -format=json load | jq .Responses', 'Read the responses in a script.'],
  ],
  async run(context) {
    const { flags, io } = context;
    const [name = '', argument] = context.args;
    const relayFactor = flags['relay-factor'];
    if (relayFactor < 0 || relayFactor > LARGEST_RELAY_FACTOR) {
      printLine(io.stdout, `Relay factor must be between 0 and ${LARGEST_RELAY_FACTOR}`);
      return 1;
    }
    let payload = await readPayload(argument, flags['payload-file'], io);
    const serfFilters = { filterNodes: flags.node, filterTags: Object.fromEntries(flags.tag) };
    const isForSome = Object.keys(flags.to).length > 0;
    if (isForSome && flags.node.length + flags.tag.length > 0)
      return printUsageError(context, 'Use either -to, or -node and -tag.');
    if (isSigned(flags) && flags.node.length + flags.tag.length > 0)
      return printUsageError(context, 'Select the members for a signed query with -to.');

    return withAgent(context, 'Error sending query', async (client) => {
      const filters = isForSome ? (await findReceivers(client, flags.to)).filters : serfFilters;
      if (isSigned(flags)) {
        const { signPayload } = await import('../signing/signer.js');
        const order = { action: 'query', item: name, to: flags.to };
        payload = await signPayload(context, client, order, payload);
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
      const printer = flags.format === 'json' ? jsonPrinter(context) : textPrinter(context, name);
      const end = await eachUpdate(ask, client, io, printer);
      if (end === 'interrupted') return 1;
      printer.finish();
      return 0;
    });
  },
});

interface Printer extends UpdateTaker {
  finish(): void;
}

/** Prints each update at once, and the totals at the end. */
function textPrinter({ flags, io }: QueryContext, name: string): Printer {
  let acks = 0;
  let responses = 0;
  return {
    begin: () => printLine(io.stdout, `Query '${name}' dispatched`),
    take(update) {
      const from = showValue(update.from);
      if (update.type === 'ack') {
        acks++;
        printLine(io.stdout, `Ack from '${from}'`);
      } else {
        responses++;
        printAnswer(io, `Response from '${from}': `, update.payload, flags.encoding);
      }
    },
    finish() {
      if (!flags['no-ack']) printLine(io.stdout, `Total Acks: ${acks}`);
      printLine(io.stdout, `Total Responses: ${responses}`);
    },
  };
}

/**
 * Prints a response without its last newline. A pipe gets the exact bytes. On a terminal, control characters are escaped,
 * because any member could have sent them.
 */
function printAnswer(
  io: Io,
  prefix: string,
  payload: Uint8Array = new Uint8Array(),
  encoding: string,
): void {
  if (encoding === 'base64') {
    printLine(io.stdout, prefix + Buffer.from(payload).toString('base64'));
    return;
  }
  const body = payload.at(-1) === NEWLINE ? payload.subarray(0, -1) : payload;
  if (io.stdout.isTTY === true) {
    printLine(io.stdout, prefix + showText(Buffer.from(body).toString()));
    return;
  }
  // One write, so that a reader gets the whole line.
  io.stdout.write(Buffer.concat([Buffer.from(prefix), body, Buffer.of(NEWLINE)]));
}

/** Prints one document at the end. */
function jsonPrinter({ flags, io }: QueryContext): Printer {
  const acks: string[] = [];
  const responses = new Map<string, string>();
  const show = (payload: Uint8Array) =>
    flags.encoding === 'base64' ? Buffer.from(payload).toString('base64') : goText(payload);
  return {
    take(update) {
      if (update.type === 'ack') acks.push(update.from);
      else responses.set(update.from, show(update.payload ?? new Uint8Array()));
    },
    finish() {
      // Go's nil list.
      const Acks = acks.length === 0 ? null : acks;
      printLine(io.stdout, formatJson({ Acks, Responses: responses }));
    },
  };
}
