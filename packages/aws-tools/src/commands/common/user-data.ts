import { readFile } from 'node:fs/promises';
import { type FlagTable, type FlagValues, list, text } from '@tserf/command';
import { OperationError } from '@tserf/core/internal';
import type { AwsSession } from './client.js';

/** The flags about what new instances run at their first start. */
export const userDataFlags = {
  'user-data': text('FILE', 'A script that runs at the first start.'),
  agent: text(
    'FILE',
    'Install tserf, and run an agent with this configuration. It joins the other instances of the cluster by their tag, for which it needs -instance-profile.',
  ),
  'agent-package': list(
    'PACKAGE',
    'What npm installs for -agent: the URL of each packed tserf package, and any plugins.',
  ),
} satisfies FlagTable;

interface UserData {
  readonly script: string;
  /** The same for people to read, without the configuration, which may contain secrets. */
  readonly shown: string;
  /** Warnings about the configuration, and what could not be checked on this machine. */
  readonly notices: readonly string[];
}

/** Reads or writes the script. Throws `OperationError`. */
export async function userDataOf(
  tools: AwsSession['tools'],
  flags: FlagValues<typeof userDataFlags> & { readonly cluster: string; readonly n: number },
): Promise<UserData | undefined> {
  const { 'user-data': file, agent, 'agent-package': packages, cluster, n } = flags;
  if (agent === undefined) {
    if (packages.length > 0) throw new OperationError('INVALID', '-agent-package needs -agent');
    if (file === undefined) return undefined;
    const script = await read(file);
    return { script, shown: `(${file})`, notices: [] };
  }
  if (file !== undefined)
    throw new OperationError('INVALID', '-agent and -user-data exclude each other');
  if (packages.length === 0) {
    throw new OperationError('INVALID', '-agent needs -agent-package', {
      remedy: 'tserf is not on npm yet, so pack and host it: see docs/guides/aws.md#launch',
    });
  }
  const config = await read(agent);
  if (!/\.ya?ml$/.test(agent))
    throw new OperationError('INVALID', `${agent} must be a YAML file: its name ends with .yaml`);
  if (n > 1 && /^node_name\s*:/m.test(config)) {
    throw new OperationError(
      'INVALID',
      `${agent} sets node_name, but ${n} instances get this file`,
      { remedy: 'remove it; the nodes are then named after their instances' },
    );
  }
  const { checkConfigFiles } = await import('@tserf/agent');
  const reports = await checkConfigFiles([agent], { isElsewhere: true, hasOtherFiles: false });
  const problems = reports.flatMap((report) => report.problems);
  if (problems.length > 0) throw new OperationError('INVALID', problems.join('\n'));
  const make = (content: string) => tools.agentUserData({ config: content, cluster, packages });
  const notices = reports.flatMap(({ warnings, unchecked }) => [...warnings, ...unchecked]);
  return { script: make(config), shown: make(`# (the content of ${agent})`), notices };
}

async function read(file: string): Promise<string> {
  try {
    return await readFile(file, 'utf8');
  } catch (error) {
    throw new OperationError('NOT_FOUND', (error as Error).message);
  }
}
