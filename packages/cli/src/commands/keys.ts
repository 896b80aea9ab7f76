import { KeyError, type KeyReport } from '@tserf/client';
import type { JsonValue, Outcome, RpcClient } from '@tserf/command';
import {
  type AgentContext,
  agentFlags,
  bool,
  commandTable,
  defineCommand,
  defineCommandGroup,
  type FlagTable,
  printLine,
  printText,
  showValue,
  text,
  withAgent,
} from '@tserf/command';
import { countNodes, failureText, printFailure, sortedEntries } from '@tserf/command/experimental';
import { formatColumns } from '../format/serf-columns.js';
import { askKeyStorage } from '../keys/key-storage.js';
import { findRisks, riskText } from '../keys/risks.js';

const flags = {
  install: text(
    'KEY',
    'Install a key on all members. It is not used for encryption until you select it with -use.',
    '',
  ),
  use: text('KEY', 'Make an installed key the primary key, which encrypts messages.', ''),
  remove: text('KEY', 'Remove a key from all members. The primary key cannot be removed.', ''),
  list: bool('List all keys, with the number of members that have each one.', false),
  ...agentFlags,
} satisfies FlagTable;

type KeysContext = AgentContext<typeof flags>;

/** Serf's output for each operation, keyed by flag. */
const serfOutput = {
  list: {
    start: 'Asking all members for installed keys...',
    success: 'Keys gathered, listing cluster keys...',
    failure: 'Failed to gather member keys',
  },
  install: {
    start: 'Installing key on all members...',
    success: 'Successfully installed key!',
    failure: 'Error installing key',
  },
  use: {
    start: 'Changing primary key on all members...',
    success: 'Successfully changed primary key!',
    failure: 'Error changing primary key',
  },
  remove: {
    start: 'Removing key on all members...',
    success: 'Successfully removed key!',
    failure: 'Error removing key',
  },
};

type Operation = keyof typeof serfOutput;

const operations = Object.keys(serfOutput) as Operation[];

const singleStep = defineCommand({
  usage: 'keys [options]',
  description: [
    'Manages the encryption keys for gossip on all members at once. A member may have several keys: it encrypts with the primary key and decrypts with any of them. To change the key step by step, install the new one, check with -list that every member has it, make it the primary key with -use, and remove the old one.',
    'Each of these steps is idempotent.',
  ],
  flags,
  examples: [
    ['tserf keys -install="$KEY" && tserf keys -list', 'Step 1: install the new key.'],
    [
      'tserf keys -use="$KEY" && tserf keys -remove="$OLD_KEY"',
      'Step 2: switch keys and remove the old one.',
    ],
  ],
  check({ flags }) {
    const { length } = operations.filter((name) => flags[name]);
    if (length === 0) return 'Specify -install, -use, -remove or -list.';
    return length > 1 ? 'Specify only one of -install, -use, -remove and -list.' : undefined;
  },
  async run(context) {
    const name = operations.find((each) => context.flags[each]) ?? 'list';
    return withAgent(
      context,
      serfOutput[name].failure,
      (client) => runOperation(name, client, context),
      { scope: 'cluster' },
    );
  },
});

export const command = defineCommandGroup({
  name: 'keys',
  description: 'To change the key, prefer the "rotate" command below, which verifies each step.',
  otherwise: singleStep,
  commands: commandTable({
    rotate: ['Replaces the key on all members', () => import('./keys-rotate.js')],
  }),
});

async function runOperation(
  name: Operation,
  client: RpcClient,
  context: KeysContext,
): Promise<Outcome> {
  const { flags, io } = context;
  const { start, success, failure } = serfOutput[name];
  printText(context, `==> ${start}`);

  const lacking = name === 'use' ? await countLacking(client, flags.use) : 0;
  if (lacking > 0) {
    const reason = `the key is missing on ${countNodes(lacking)}, which would be cut off (repeat -install first)`;
    return printFailure(context, failure, reason);
  }

  let report: KeyReport;
  try {
    report = await (name === 'list' ? client.listKeys() : client[`${name}Key`](flags[name]));
  } catch (error) {
    const messages = sortedEntries(error instanceof KeyError ? error.report.messages : {});
    const rows = messages.map((row) => `failed: |${row.map(showValue).join('|')}`);
    if (rows.length > 0) printText(context, formatColumns(rows));
    printText(context, '');
    return printFailure(context, failure, failureText(error));
  }
  // Notes such as "the key list was truncated" go to stderr, because Serf doesn't print them and
  // scripts parse stdout.
  for (const [node, message] of sortedEntries(report.messages))
    printLine(io.stderr, `Note: ${showValue(node)}: ${showValue(message)}`);
  // Warn only in interactive use, because the query takes seconds if any member runs Serf.
  if (name === 'use' && io.stderr.isTTY === true) await warnOfRisks(client, context);
  // Print the list even if it is empty.
  if (name === 'list') report = { ...report, keys: report.keys ?? {} };
  return { text: successText(success, report), json: reportJson(report) };
}

/** Counts the members that are known to lack a key that others have. */
async function countLacking(client: RpcClient, key: string): Promise<number> {
  const { keys, numResponses, messages } = await client.listKeys().catch((error) => {
    if (error instanceof KeyError) return error.report;
    throw error;
  });
  const holders = keys?.[key];
  // A member with a message may have truncated its list.
  return holders === undefined ? 0 : numResponses - Object.keys(messages).length - holders;
}

async function warnOfRisks(client: RpcClient, { io }: KeysContext): Promise<void> {
  const members = await client.members();
  for (const risk of findRisks(members, await askKeyStorage(client, members)))
    printLine(io.stderr, `Warning: ${riskText(risk)}`);
}

function successText(success: string, { keys, numNodes }: KeyReport): string {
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
