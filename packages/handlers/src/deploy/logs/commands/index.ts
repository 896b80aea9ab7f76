import {
  bool,
  CommandError,
  defineAgentCommand,
  integer,
  printLine,
  type RpcClient,
  showValue,
  signerFlags,
  text,
  toFlag,
} from '@tserf/command';
import { memberAsker } from '@tserf/command/experimental';
import { resourceHint } from '@tserf/rollout/commands';
import { follow, interruptSignal, type SessionCommand } from '../../../shared/sessions/follow.js';
import { findAppNodes } from '../../app/find-nodes.js';
import { appNameSchema, processNameSchema } from '../../app/names.js';
import { kind } from '../../protocol.js';
import { findSessionSigner } from '../../session-signer.js';
import { type LogsTerms, linesLimit, logsProtocol, logsSubject } from '../protocol.js';
import { MergedLines } from './merged-lines.js';

export const command = defineAgentCommand({
  usage: 'logs [options] app',
  description: [
    'Shows the output of an app on all its nodes, merged by time. Each line is prefixed with its node name and, if tserf runs the app, its process or job. With -format=json, each line is an object with node, process, time and text.',
    'The agent must run the "@tserf/handlers/deploy" plugin, and your SSH key needs the role logs.APP@tserf.',
    'Exits with 1 if the output is incomplete, because a node is down, a node refused the request, or lines were dropped.',
  ],
  flags: {
    f: bool('Follow: print new lines until Ctrl-C.', false),
    lines: integer('N', `Number of past lines to show per node, up to ${linesLimit}.`, 100),
    process: text(
      'NAME',
      'Show only the output of this process or job, or that of install, build or migrate.',
    ),
    timestamps: bool('Show when each line was printed, in UTC.', false),
    ...toFlag,
    ...signerFlags,
  },
  examples: [
    ['tserf logs shop', 'Show the last 100 lines from each node.'],
    ['tserf logs shop -f -lines=0 -to name=web-1', 'Show what web-1 prints from now on.'],
  ],
  failure: 'Error reading the logs',
  scope: 'cluster',
  check({ flags }) {
    if (flags.lines < 0 || flags.lines > linesLimit)
      return `-lines must be from 0 to ${linesLimit}`;
    const { error } = processNameSchema.optional().safeParse(flags.process);
    return error && `-process ${error.issues[0]?.message}`;
  },
  async run(context, client) {
    const { flags, io } = context;
    const [app = ''] = context.args;
    const { configured, orphaned, unreachable } = await findAppNodes(client, app, flags.to);
    let isComplete = true;
    const reportProblem = (node: string, problem: string) => {
      isComplete = false;
      printLine(io.stderr, showValue(`${node}: ${problem}`));
    };
    for (const { name, reason } of unreachable) reportProblem(name, reason);
    for (const name of orphaned) reportProblem(name, `${app} is no longer in its 'apps' option`);
    if (configured.length === 0) throw new CommandError(await absenceText(client, app));

    const terms: LogsTerms = {
      lines: flags.lines,
      follows: flags.f,
      ...(flags.process && { process: flags.process }),
    };
    const sign = await findSessionSigner(context, client, logsSubject(app));
    const ask = memberAsker(client, logsProtocol.queries.logs);
    const output = new MergedLines(context, configured, terms);
    const sessions: SessionCommand = {
      ...(await sign(terms, flags.to)),
      plugin: '@tserf/handlers/deploy',
      ask: (node, poll) => ask(node, { ...poll, app }),
      output,
      signal: interruptSignal(io),
    };
    await Promise.all(
      configured.map(async (node) => {
        const { result, reason } = await follow(node, sessions);
        if (result !== 'succeeded') reportProblem(node, `${result}: ${reason}`);
        else if (terms.follows && !sessions.signal?.aborted)
          reportProblem(node, 'log stream ended');
      }),
    );
    if (sessions.signal?.aborted && !terms.follows) return 130;
    return isComplete && !output.hasDroppedLines ? 0 : 1;
  },
});

async function absenceText(client: RpcClient, name: string): Promise<string> {
  // The status shows a process as APP.PROCESS.
  const [, app = '', process] = /^(.+)\.([^.]+)$/.exec(name) ?? [];
  const mayBeProcess =
    appNameSchema.safeParse(app).success && processNameSchema.safeParse(process).success;
  const hint =
    mayBeProcess && (await findAppNodes(client, app, {})).configured.length > 0
      ? `. For a process of ${app}, run "tserf logs ${app} -process=${process}"`
      : await resourceHint(client, kind, name);
  return `none of the selected nodes that responded has an app '${name}'${hint}`;
}
