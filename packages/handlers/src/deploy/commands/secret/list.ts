import { askMembers, outputsOf, type Reply } from '@tserf/agent/plugin';
import { CommandError, defineAgentCommand, type RpcClient, showValue } from '@tserf/command';
import { alignColumns, isoTime, showDuration } from '@tserf/command/experimental';
import { inspectionProtocol } from '../../app/inspection.js';
import { askOverview, type Overview } from './overview.js';

export const listCommand = defineAgentCommand({
  usage: 'secret list [options] app',
  description:
    'Lists the secrets of an app by name, showing who set each one, when, and which nodes do not have the current secrets. Values are never shown. Exits with 1 if any node is behind or does not respond.',
  examples: [['tserf secret list notes', 'Show the secrets of an app.']],
  failure: 'Error listing the secrets',
  scope: 'cluster',
  async run({ args: [app = ''] }, client) {
    const overview = await askOverview(client, app);
    const { secrets, problems, warnings } = overview;
    if (overview.base.spec === undefined) await refuseIfLost(client, overview);
    const [problem] = problems;
    if (secrets.length === 0 && problem !== undefined)
      throw new CommandError(`cannot tell whether ${app} has secrets (${problem.join(': ')})`);
    return {
      text: textOf(overview),
      json: {
        ok: problem === undefined,
        app,
        secrets: secrets.map(({ name, by, atMs }) => ({ name, by, set_at: isoTime(atMs) ?? null })),
        missing_on: [...problems].map(([node, reason]) => ({ node, reason })),
        warnings: [...warnings],
      },
      exitCode: problem === undefined ? 0 : 1,
    };
  },
});

/** Without a spec, only the app's nodes can tell whether it has had secrets. */
async function refuseIfLost(client: RpcClient, { app, nodes }: Overview): Promise<void> {
  const ask = (batch: readonly string[]) =>
    client.ask(inspectionProtocol.queries.lostSecrets, { app }, { nodes: batch });
  const answers = await askMembers(nodes, ask, { tries: 2 });
  const { outputs, unknown } = outputsOf(answers);
  const [node, loss] = [...outputs].find(([, output]) => output) ?? [];
  if (loss) throw new CommandError(showValue(`on ${node}, ${loss}`));
  const doubt = [...unknown].find(([name]) => !lacksQuery(answers.replies.get(name)));
  if (doubt !== undefined)
    throw new CommandError(
      showValue(`cannot tell whether ${app} has secrets (${doubt.join(': ')})`),
    );
}

function lacksQuery(reply: Reply<unknown> | undefined): boolean {
  return reply?.status === 'error' && reply.code === 'INCOMPATIBLE';
}

function textOf({ app, secrets, problems, warnings }: Overview): string {
  if (secrets.length === 0) return showValue(`${app} has no secrets`);
  const rows = secrets.map(({ name, by, atMs }) =>
    [name, by, `${showDuration(Date.now() - atMs)} ago`].map(showValue),
  );
  const notes = [
    ...[...problems].map(([node, reason]) => `${node}: ${reason}`),
    ...warnings.map((warning) => `Warning: ${warning}`),
  ];
  return [alignColumns(rows), ...notes.map(showValue)].join('\n');
}
