import { KeyError, type KeyReport } from '@tserf/client';
import { defineCommand, printUsageError } from '../command.js';
import type { Outcome } from '../command-types.js';
import { bool, type FlagTable, text } from '../flags.js';
import { formatColumns } from '../format/columns.js';
import type { JsonValue } from '../format/json.js';
import { sortedEntries } from '../format/order.js';
import { printFailure, printLine, printText, showValue } from '../output.js';
import { type AgentContext, agentFlags, failureText, withAgent } from '../rpc.js';
import type { RpcClient } from '../rpc-client.js';

const flags = {
  install: text('KEY', 'Add a key on all members. They start to use it after -use.', ''),
  use: text('KEY', 'Make an installed key the primary key, which encrypts messages.', ''),
  remove: text('KEY', 'Remove a key from all members. The primary key cannot be removed.', ''),
  list: bool('List all keys, with the number of members that have each.', false),
  ...agentFlags,
} satisfies FlagTable;

type KeysContext = AgentContext<typeof flags>;

export const command = defineCommand({
  usage: 'keys [options]',
  description: [
    'Manages the encryption keys for gossip on all members at once. A member may have several keys: it encrypts with the primary key and decrypts with any of them. To change the key, install the new one, check with -list that every member has it, make it the primary key with -use, and remove the old one.',
    'It is safe to repeat each of these steps.',
  ],
  flags,
  examples: [
    ['tserf keys -install="$KEY" && tserf keys -list', 'Change the key, first half.'],
    ['tserf keys -use="$KEY" && tserf keys -remove="$OLD_KEY"', 'Change the key, second half.'],
  ],
  async run(context) {
    const [operation, ...more] = operations.filter(({ flag }) => context.flags[flag]);
    if (operation === undefined)
      return printUsageError(context, 'Give -install, -use, -remove or -list.');
    if (more.length > 0)
      return printUsageError(context, 'Give only one of -install, -use, -remove and -list.');
    return withAgent(context, operation.failure, (client) => carryOut(operation, client, context));
  },
});

interface Operation {
  readonly flag: keyof typeof flags;
  run(client: RpcClient, flags: KeysContext['flags']): Promise<KeyReport>;
  readonly start: string;
  readonly success: string;
  readonly failure: string;
}

const operations: readonly Operation[] = [
  {
    flag: 'list',
    run: async (client) => {
      const report = await client.listKeys();
      // An empty list is also printed.
      return { ...report, keys: report.keys ?? {} };
    },
    start: 'Asking all members for installed keys...',
    success: 'Keys gathered, listing cluster keys...',
    failure: 'Failed to gather member keys',
  },
  {
    flag: 'install',
    run: (client, { install }) => client.installKey(install),
    start: 'Installing key on all members...',
    success: 'Successfully installed key!',
    failure: 'Error installing key',
  },
  {
    flag: 'use',
    run: (client, { use }) => client.useKey(use),
    start: 'Changing primary key on all members...',
    success: 'Successfully changed primary key!',
    failure: 'Error changing primary key',
  },
  {
    flag: 'remove',
    run: (client, { remove }) => client.removeKey(remove),
    start: 'Removing key on all members...',
    success: 'Successfully removed key!',
    failure: 'Error removing key',
  },
];

async function carryOut(
  operation: Operation,
  client: RpcClient,
  context: KeysContext,
): Promise<Outcome> {
  const { flags, io } = context;
  printText(context, `==> ${operation.start}`);

  let report: KeyReport;
  try {
    report = await operation.run(client, flags);
  } catch (error) {
    const messages = sortedEntries(error instanceof KeyError ? error.report.messages : {});
    const rows = messages.map((row) => `failed: |${row.map(showValue).join('|')}`);
    if (rows.length > 0) printText(context, formatColumns(rows));
    printText(context, '');
    return printFailure(io, operation.failure, failureText(error));
  }
  // Such as a truncated list of keys. On stderr, because Serf does not print these and scripts read stdout.
  for (const [node, message] of sortedEntries(report.messages))
    printLine(io.stderr, `Note: ${showValue(node)}: ${showValue(message)}`);
  return { text: successText(operation, report), json: reportJson(report) };
}

function successText({ success }: Operation, { keys, numNodes }: KeyReport): string {
  if (keys === undefined) return `==> ${success}`;
  const rows = sortedEntries(keys).map(
    ([key, have]) => `${showValue(key)} | [${have}/${numNodes}]`,
  );
  return `==> ${success}\n\n${formatColumns(rows)}`;
}

function reportJson({ numNodes, keys, primaryKeys, messages }: KeyReport): JsonValue {
  return {
    nodes: numNodes,
    ...(keys && { keys: new Map(Object.entries(keys)) }),
    ...(primaryKeys && { primary: new Map(Object.entries(primaryKeys)) }),
    messages: new Map(Object.entries(messages)),
  };
}
