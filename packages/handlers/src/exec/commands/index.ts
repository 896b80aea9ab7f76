import { memberSelector } from '@tserf/agent/experimental';
import {
  CommandError,
  defineAgentCommand,
  duration,
  findTargets,
  printLine,
  showValue,
  signerFlags,
  toFlag,
  toJson,
} from '@tserf/command';
import {
  countNodes,
  type FormatContext,
  formatJsonLine,
  groupNodes,
  memberAsker,
} from '@tserf/command/experimental';
import { signCommand } from '@tserf/command/signing';
import { newTickets } from '@tserf/signing';
import { follow, interruptSignal, type SessionCommand } from '../../shared/sessions/follow.js';
import type { SessionEnd } from '../../shared/sessions/protocol.js';
import { digestOf, type ExecTerms, protocol, subject } from '../protocol.js';
import { MergedOutput } from './merged-output.js';
import { readStdin, stdinFlag } from './stdin.js';

export const command = defineAgentCommand({
  usage: 'exec [options] command ...',
  description: [
    'Runs a command on all or selected nodes, and shows its output live. Identical output from several nodes is shown once. Put -- before the command. A single argument is run by the shell; multiple arguments are treated as an executable and its arguments.',
    'Standard input from a pipe or a file goes to the command on every node, up to 32 KiB. In a "while read" loop, use -stdin=none.',
    'The nodes must run the "@tserf/handlers/exec" plugin, and your SSH key needs the role exec@tserf.',
    'Ctrl-C kills the command everywhere. Exits with 0 if it succeeded on all selected nodes, with 130 after Ctrl-C, and otherwise with 1.',
  ],
  flags: {
    ...toFlag,
    timeout: duration(
      'DURATION',
      'Kill the command after this time. Default and maximum: the command_timeout of each node.',
    ),
    ...stdinFlag,
    ...signerFlags,
  },
  examples: [
    ['tserf exec -to role=web -- df -h /', 'Check disk usage on the web servers.'],
    ["tserf exec -- 'ps ax | wc -l'", 'Run a shell pipeline on each node.'],
    ['tserf exec -- sh < cleanup.sh', 'Run a local script.'],
  ],
  programAt: 0,
  failure: 'Error running the command',
  scope: 'cluster',
  check: ({ flags }) => ((flags.timeout ?? 1) > 0 ? undefined : '-timeout must be greater than 0'),
  async run(context, client) {
    const { args, flags, io } = context;
    const { names } = await findTargets(client, flags.to);
    const isSelected = await memberSelector(flags.to);
    const outcomes = new Map<string, SessionEnd>();
    for (const member of await client.members())
      if (member.status === 'failed' && isSelected(member))
        outcomes.set(member.name, { result: 'failed', reason: 'the node is down' });

    const commandLine = args.length === 1 ? args.join('') : [...args];
    if (Buffer.byteLength(args.join(' ')) > commandLimitBytes)
      throw new CommandError(
        `the command is longer than ${commandLimitBytes} bytes (send it as a script with "tserf push")`,
      );
    const stdin = await readStdin(flags.stdin, io);
    const { ticketKey, ticketFor } = newTickets();
    const terms: ExecTerms = {
      commandLine,
      timeoutMs: flags.timeout,
      stdinSha256: digestOf(stdin),
      ticketKey,
    };
    const signedCommand = await signCommand(context, client, {
      ...subject,
      to: flags.to,
      ...terms,
    });

    const ask = memberAsker(client, protocol.queries.poll);
    const sessions: SessionCommand = {
      plugin: '@tserf/handlers/exec',
      signedCommand,
      ticketFor,
      ask: (node, poll) => ask(node, poll, poll.signedCommand === undefined ? undefined : stdin),
      output: new MergedOutput(context, names),
      signal: interruptSignal(io),
    };
    await Promise.all(
      names.map(async (node) => {
        outcomes.set(node, await follow(node, sessions));
      }),
    );
    const code = printOutcomes(context, outcomes);
    return sessions.signal?.aborted ? 130 : code;
  },
});

/** The escaped command and its signature must fit in one query. */
const commandLimitBytes = 8_000;

/** Prints the outcomes and returns the exit code. */
function printOutcomes(
  { flags, io }: FormatContext,
  outcomes: ReadonlyMap<string, SessionEnd>,
): number {
  const succeeded = [...outcomes.values()].filter(({ result }) => result === 'succeeded').length;
  for (const { nodes, value } of groupNodes(outcomes)) {
    if (flags.format === 'json') printLine(io.stdout, formatJsonLine(toJson({ nodes, ...value })));
    else if (value.result !== 'succeeded')
      printLine(io.stderr, showValue(`${nodes.join(', ')}: ${value.result}: ${value.reason}`));
  }
  printLine(io.stderr, `Succeeded on ${succeeded} of ${countNodes(outcomes.size)}`);
  return succeeded === outcomes.size ? 0 : 1;
}
