import { createReadStream } from 'node:fs';
import { basename } from 'node:path';
import { type FlagTable, type FlagValues, list, text } from '@tserf/command';
import {
  OperationError,
  publishedRelease,
  readAtMost,
  readTextFile,
  TextError,
} from '@tserf/core/internal';
import type { AwsSession } from './client.js';

/** Flags that control what new instances run on first boot. */
export const userDataFlags = {
  'user-data': text('FILE', 'A script to run on first boot.'),
  agent: text(
    'FILE',
    'Install tserf and run an agent with this configuration. The agent discovers the other instances in the cluster by tag, which requires -instance-profile. The file is stored in the user data, and no gossip key is added to it.',
  ),
  'agent-package': list(
    'PACKAGE',
    'An npm package to install with -agent, such as a plugin. Unless tserf is one of them, the release of this version is added.',
  ),
} satisfies FlagTable;

interface UserData {
  readonly script: string | Uint8Array;
  /** The script for display, without the configuration, which may contain secrets. */
  readonly shown: string;
  /** Configuration warnings, and settings that couldn't be validated on this machine. */
  readonly notices: readonly string[];
}

/** Reads or generates the user data script. Throws `OperationError`. */
export async function userDataOf(
  tools: AwsSession['tools'],
  flags: FlagValues<typeof userDataFlags> & { readonly cluster: string; readonly n: number },
): Promise<UserData | undefined> {
  const { 'user-data': file, agent, 'agent-package': given, cluster, n } = flags;
  if (agent === undefined) {
    if (given.length > 0) throw new OperationError('INVALID', '-agent-package needs -agent');
    if (file === undefined) return undefined;
    // It may be compressed, so it stays bytes.
    const script = await read(file, (path) =>
      readAtMost(createReadStream(path), tools.userDataLimitBytes),
    );
    if (script === undefined) throw tools.userDataTooLarge();
    return { script, shown: `(${file})`, notices: [] };
  }
  if (file !== undefined)
    throw new OperationError('INVALID', '-agent and -user-data are mutually exclusive');
  const packages = withTserf(given);
  const config = await read(agent, (path) => readTextFile(path, 'by-parser'));
  if (!/\.ya?ml$/i.test(agent))
    throw new OperationError(
      'INVALID',
      `${agent} must be a YAML file with the extension .yaml or .yml`,
    );
  // A reference can have another value on each instance.
  if (n > 1 && /^node_name\s*:(?!\s*["']?\$\{)/m.test(config)) {
    throw new OperationError(
      'INVALID',
      `${agent} sets node_name, but ${n} instances would share this file`,
      { remedy: 'remove it; the nodes are then named after their instances' },
    );
  }
  const make = (content: string) => tools.agentUserData({ config: content, cluster, packages });
  // This comes first, because its advice on a missing key takes user data into account.
  const script = make(config);
  const { checkConfigFiles, readGivenLayers, secretsIn } = await import('@tserf/agent');
  const reports = await checkConfigFiles([agent], { isForOtherHost: true, hasOtherFiles: false });
  const problems = reports.flatMap((report) => report.problems);
  if (problems.length > 0) throw new OperationError('INVALID', problems.join('\n'));
  const notices = reports.flatMap(({ warnings, notes, unchecked }) => [
    ...warnings,
    ...notes.map((text) => `note: ${text}`),
    ...unchecked,
  ]);
  const secrets = secretsIn(await readGivenLayers({ configPaths: [agent] }, 'read'));
  if (secrets.length > 0)
    notices.push(
      `Warning: ${agent} is stored in the user data, where every process on the instances, and anyone in the account who may view their attributes, can read ${secrets.join(', ')}.`,
    );
  const externalKey = tools.externalKeyOf(config);
  if (externalKey !== undefined)
    notices.push(
      `Warning: the agents read their gossip key from ${externalKey} on the instances, and don't start without it. Unless the image has it, provide it there, and run "sudo systemctl restart tserf".`,
    );
  return { script, shown: make(`# (the content of ${agent})`), notices };
}

/** Adds tserf to the packages, unless the user has chosen one, as in `tserf@1.2.3` or `tserf-1.2.3.tgz`. */
function withTserf(packages: readonly string[]): readonly string[] {
  if (packages.some((each) => /^tserf($|[@.]|-\d)/.test(basename(each)))) return packages;
  const release = publishedRelease();
  if (release === undefined) {
    throw new OperationError('INVALID', '-agent needs -agent-package with the tarballs of tserf', {
      remedy: 'this build is not on npm, so pack and host it: see docs/guides/aws.md#launch',
    });
  }
  return [`tserf@${release.version}`, `@tserf/aws-tools@${release.version}`, ...packages];
}

async function read<T>(file: string, reader: (path: string) => Promise<T>): Promise<T> {
  try {
    return await reader(file);
  } catch (error) {
    if (error instanceof TextError)
      throw new OperationError('INVALID', `${file}: ${error.message}`);
    throw new OperationError('NOT_FOUND', (error as Error).message);
  }
}
