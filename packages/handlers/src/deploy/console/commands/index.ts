import { shortList } from '@tserf/agent/experimental';
import {
  agentFlags,
  bool,
  CommandError,
  defineCommand,
  type RpcClient,
  signerFlags,
  text,
  withAgent,
} from '@tserf/command';
import { rpcTarget } from '@tserf/command/experimental';
import { resourceHint } from '@tserf/rollout/commands';
import { findAppNodes } from '../../app/find-nodes.js';
import { processNameSchema } from '../../app/names.js';
import { kind } from '../../protocol.js';
import { findSessionSigner } from '../../session-signer.js';
import { type RunTerms, runSubject, terminalTypeSchema } from '../protocol.js';
import { attach } from './attach.js';
import { enterRawMode, hasTerminal } from './terminal.js';

/** As with ssh, this tells a failure of tserf from the usual exit codes of the command. */
const failureCode = 255;

/** The escaped command must fit in a signed text. */
const commandLimitBytes = 16_000;

const listedNodes = 5;

const { format: _, ...connectionFlags } = agentFlags;

export const command = defineCommand({
  usage: 'run [options] app [command ...]',
  description: [
    "Runs a command with an app's current release, variables and secrets, in its sandbox or in a new container. It runs on the node that you are connected to. Put -- before the command. A single argument is a shell command; multiple arguments are treated as an executable and its arguments.",
    'The command gets a terminal if you have one and redirect nothing. Input and output pass through unchanged, so secrets are not masked. The command is stopped when the connection ends.',
    'Your SSH key needs the role run.APP@tserf.',
    "Exits with the command's exit code, with 130 if you interrupt it, and with 255 if tserf could not run it to its end.",
  ],
  flags: {
    job: text('NAME', "Run one of the app's scheduled jobs now, instead of a command."),
    'no-tty': bool('Do not give the command a terminal.', false),
    ...signerFlags,
    ...connectionFlags,
  },
  examples: [
    ['tserf run shop -- venv/bin/python manage.py shell', 'Open a Django shell.'],
    ["tserf run shop -- 'pg_dump $DATABASE_URL' > dump.sql", 'Download a dump of the database.'],
    ['tserf run shop -job=nightly', 'Repeat a job that has failed.'],
    ['tserf run -rpc-addr=ssh://ada@web-2 shop -- bash', 'Open a shell on web-2.'],
  ],
  programAt: 1,
  check({ args, flags }) {
    if (flags.job === undefined && args.length < 2) return 'missing argument: command';
    if (flags.job !== undefined && args.length > 1) return '-job cannot be combined with a command';
    const { error } = processNameSchema.optional().safeParse(flags.job);
    if (error !== undefined) return `-job ${error.issues[0]?.message}`;
    if (args[1]?.trim() === '') return 'the command is empty';
    return Buffer.byteLength(JSON.stringify(args)) > commandLimitBytes
      ? `the command is longer than ${commandLimitBytes} bytes (pass a script on standard input)`
      : undefined;
  },
  async run(context) {
    const { flags, io } = context;
    const [app = '', executable = '', ...args] = context.args;
    // Errors normally go to standard output, which here belongs to the command.
    const withErrorsOnStderr = { ...context, io: { ...io, stdout: io.stderr } };
    let exitCode = failureCode;
    await withAgent(withErrorsOnStderr, 'Error running the command', async (client) => {
      const node = await connectedNode(client, app, rpcTarget(flags, io.env).address);
      const usesTerminal = !flags['no-tty'] && hasTerminal(io);
      const terms: RunTerms = {
        node,
        commandLine: flags.job === undefined ? commandLineOf(executable, args) : { job: flags.job },
        terminal: usesTerminal
          ? terminalTypeSchema.catch('xterm').parse(io.env['TERM'])
          : undefined,
      };
      const sign = await findSessionSigner(context, client, runSubject(app));
      const { signedCommand, ticketFor } = await sign(terms, { name: literalPattern(node) });
      const restore = usesTerminal ? enterRawMode(io) : undefined;
      try {
        exitCode = await attach(client, io, { app, node, signedCommand, ticket: ticketFor(node) });
        return exitCode;
      } finally {
        restore?.();
      }
    });
    return exitCode;
  },
});

/** A lone executable bypasses the shell, which some images lack. */
function commandLineOf(first: string, rest: readonly string[]): RunTerms['commandLine'] {
  return rest.length > 0 || /^[\w./-]+$/.test(first) ? [first, ...rest] : ['/bin/sh', '-c', first];
}

/**
 * Returns the name of the agent's node.
 *
 * @throws {CommandError} If that node lacks the app.
 */
async function connectedNode(client: RpcClient, app: string, address = ''): Promise<string> {
  const node = (await client.stats())['agent']?.['name'] ?? '';
  const own = await findAppNodes(client, app, { name: literalPattern(node) });
  if (own.configured.length > 0) return node;
  const { configured, unreachable } = await findAppNodes(client, app, {});
  if (configured.includes(node)) return node;
  const login = /^ssh:\/\/[^/]+@/.exec(address)?.[0] ?? 'ssh://';
  if (configured.length > 0)
    throw new CommandError(
      `${node} has no app '${app}'. Connect to a node that has it (${shortList(configured, listedNodes)}), for example with -rpc-addr=${login}${configured[0]}`,
    );
  if (unreachable.length === 0)
    throw new CommandError(`no node has an app '${app}'${await resourceHint(client, kind, app)}`);
  const names = shortList(
    unreachable.map(({ name }) => name),
    listedNodes,
  );
  throw new CommandError(`the app '${app}' is only on nodes that do not respond: ${names}`);
}

function literalPattern(name: string): string {
  return name.replace(/[\\.+*?()|[\]{}^$]/g, '\\$&');
}
