import { byCodePoint } from '@tserf/agent/experimental';
import {
  CommandError,
  defineAgentCommand,
  duration,
  printLine,
  showValue,
  signerFlags,
  text,
  toFlag,
} from '@tserf/command';
import {
  countNodes,
  type FormatContext,
  findAgents,
  formatJsonLine,
  groupNodes,
  memberAsker,
} from '@tserf/command/experimental';
import { findSigner } from '@tserf/command/signing';
import { batchSize, planSchema } from '@tserf/rollout/protocol';
import { commandLifetimeMs, newTickets } from '@tserf/signing';
import { follow, interruptSignal, type SessionCommand } from '../../shared/sessions/follow.js';
import type { SessionEnd } from '../../shared/sessions/protocol.js';
import { digestOf, type ExecTerms, protocol, subject } from '../protocol.js';
import { mergedStreams } from './merged-output.js';
import { readStdin, stdinFlag } from './stdin.js';

export const command = defineAgentCommand({
  usage: 'exec [options] command ...',
  description: [
    'Runs a command on all or selected nodes, and shows its output live. Identical output from several nodes is shown once. Put -- before the command. A single argument is run by the shell; multiple arguments are treated as an executable and its arguments.',
    'Standard input from a pipe or a file goes to the command on every node, up to 32 KiB. In a "while read" loop, use -stdin=none.',
    'The nodes must run the "@tserf/handlers/exec" plugin, and your SSH key needs the role exec@tserf. Serf agents and library members are left out.',
    'Ctrl-C kills the command everywhere. Exits with 0 if it succeeded on all selected nodes, with 130 after Ctrl-C, and otherwise with 1.',
  ],
  flags: {
    ...toFlag,
    batch: text(
      'N',
      'Run on this many nodes at a time, as a number or a percentage, in the order of their names. After a failure, no further batch starts.',
      '100%',
    ),
    timeout: duration(
      'DURATION',
      'Kill the command after this time. Default and maximum: the command_timeout of each node.',
    ),
    ...stdinFlag,
    ...signerFlags,
  },
  examples: [
    ['tserf exec -to role=web -- df -h /', 'Check disk usage on the web servers.'],
    ['tserf exec -to role=web -batch=1 -- ./restart', 'Restart one web server at a time.'],
    ["tserf exec -- 'ps ax | wc -l'", 'Run a shell pipeline on each node.'],
    ['tserf exec -- sh < cleanup.sh', 'Run a local script.'],
  ],
  programAt: 0,
  failure: 'Error running the command',
  scope: 'cluster',
  check({ flags }) {
    if ((flags.timeout ?? 1) <= 0) return '-timeout must be greater than 0';
    const problem = planSchema.shape.batch.safeParse(flags.batch).error?.issues[0];
    return problem && `-batch ${problem.message}`;
  },
  async run(context, client) {
    const { args, flags, io } = context;
    const { names, down } = await findAgents(client, flags.to, io);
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
    const sign = await findSigner(context, client, subject);
    const signNow = async () => ({
      atMs: Date.now(),
      text: await sign({ ...subject, to: flags.to, ...terms }),
    });
    let signed = await signNow();

    const ask = memberAsker(client, protocol.queries.poll);
    const separating = new Set(flags.format === 'json' ? names : []);
    const askApart: SessionCommand['ask'] = async (node, poll) => {
      const separatesErrors = separating.has(node) || undefined;
      const input = poll.signedCommand ? stdin : undefined;
      const reply = await ask(node, { ...poll, separatesErrors }, input);
      // An agent of 0.1.0 refuses that field, and has then run nothing.
      const isTooOld = reply?.status === 'error' && reply.code === 'INCOMPATIBLE';
      return isTooOld && separating.delete(node) ? askApart(node, poll) : reply;
    };
    const signal = interruptSignal(io);
    const outcomes = new Map<string, Outcome>();
    const waiting = names.toSorted(byCodePoint);
    const size = batchSize(flags, names.length);
    const goesOn = () => outcomes.values().every(({ result }) => result === 'succeeded');
    while (waiting.length > 0 && goesOn() && !signal.aborted) {
      if (Date.now() - signed.atMs > commandLifetimeMs / 2) signed = await signNow();
      const batch = waiting.splice(0, size);
      const sessions: SessionCommand = {
        plugin: '@tserf/handlers/exec',
        signedCommand: signed.text,
        ticketFor,
        ask: askApart,
        output: mergedStreams(context, batch),
        signal,
      };
      await Promise.all(
        batch.map(async (node) => void outcomes.set(node, await follow(node, sessions))),
      );
    }
    const reason = signal.aborted ? 'interrupted' : 'an earlier batch has failed';
    for (const node of waiting) outcomes.set(node, { result: 'skipped', reason });
    for (const node of down) outcomes.set(node, { result: 'failed', reason: 'the node is down' });
    const code = printOutcomes(context, outcomes);
    return signal.aborted ? 130 : code;
  },
});

type Outcome = Omit<SessionEnd, 'result'> & { readonly result: SessionEnd['result'] | 'skipped' };

/** The escaped command and its signature must fit in one query. */
const commandLimitBytes = 8_000;

/** Prints the outcomes and returns the exit code. */
function printOutcomes(
  { flags, io }: FormatContext,
  outcomes: ReadonlyMap<string, Outcome>,
): number {
  const succeeded = [...outcomes.values()].filter(({ result }) => result === 'succeeded').length;
  for (const { nodes, value } of groupNodes(outcomes)) {
    const { result, reason = null, exitStatus = result === 'succeeded' ? 0 : null } = value;
    if (flags.format === 'json')
      printLine(io.stdout, formatJsonLine({ nodes, result, reason, exit_status: exitStatus }));
    else if (result !== 'succeeded')
      printLine(io.stderr, showValue(`${nodes.join(', ')}: ${result}: ${reason}`));
  }
  printLine(io.stderr, `Succeeded on ${succeeded} of ${countNodes(outcomes.size)}`);
  return succeeded === outcomes.size ? 0 : 1;
}
