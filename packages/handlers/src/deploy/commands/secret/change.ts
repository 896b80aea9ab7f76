import { defineAgentCommand, printLine, text } from '@tserf/command';
import { planOf, planProblem } from '@tserf/rollout/commands';
import { nameProblem } from '../../secrets/names.js';
import { changeFlags, commitChange } from './commit.js';
import { askForValues, readEnvFile } from './read-values.js';

export const setCommand = defineAgentCommand({
  usage: 'secret set [options] app [name ...]',
  description: [
    'Sets environment variables for an app, encrypted for its nodes. You confirm the key of each node on first use. The command prompts for each value, or reads a single value from standard input and strips the trailing newline. Values are never passed as arguments.',
    'All values change together, in one rollout that restarts the app in batches. If the app fails with them, the nodes return to the previous values, even if the command has been interrupted. If the app has no release yet, the secrets apply from its first deploy.',
  ],
  flags: {
    'env-file': text(
      'FILE',
      'Read NAME=value lines from this file ("-" for standard input). If no names are given, all variables in the file are set.',
    ),
    ...changeFlags,
  },
  examples: [
    ['tserf secret set notes DATABASE_URL', 'Prompt for a value, and restart the app with it.'],
    ['tserf secret set notes -env-file=production.env', 'Set several secrets with one restart.'],
  ],
  failure: 'Error setting the secret',
  scope: 'cluster',
  check({ args: [, ...names], flags, io }) {
    const problem = namesProblem(names) ?? planProblem(planOf(flags));
    if (problem !== undefined || flags['env-file'] !== undefined) return problem;
    if (names.length === 0) return 'missing argument: name (or use -env-file)';
    if (names.length === 1 || io.onKey !== undefined) return undefined;
    return 'standard input can only supply one value: to set several, use -env-file';
  },
  async run(context, client) {
    const { flags, io } = context;
    const [app = '', ...given] = context.args;
    const file = flags['env-file'];
    const fromFile = file === undefined ? undefined : await readEnvFile(file, given, io);
    const names = fromFile === undefined ? given : [...fromFile.keys()];
    if (names.includes('PORT'))
      printLine(
        io.stderr,
        "Warning: the secret PORT has no effect if tserf runs the app, or if it has 'dir' and 'port' (to choose the port, set 'port' in the nodes' entry for the app)",
      );
    const readValues = async () => fromFile ?? askForValues(names, io);
    return commitChange(context, client, { app, set: names, unset: [], readValues });
  },
});

export const unsetCommand = defineAgentCommand({
  usage: 'secret unset [options] app name ...',
  description:
    'Deletes secrets from the nodes of an app, and restarts the app once without them. If the restart fails, they are restored. Offline nodes delete them when they return.',
  flags: changeFlags,
  examples: [['tserf secret unset notes OLD_TOKEN', 'Remove a secret.']],
  failure: 'Error unsetting the secret',
  scope: 'cluster',
  check: ({ args: [, ...names], flags }) => namesProblem(names) ?? planProblem(planOf(flags)),
  async run(context, client) {
    const [app = '', ...names] = context.args;
    return commitChange(context, client, { app, set: [], unset: names });
  },
});

function namesProblem(names: readonly string[]): string | undefined {
  if (names.some((name) => name.includes('=')))
    return 'a value must not be an argument, because it would be visible to other users and in the shell history: pass only the name';
  if (new Set(names).size < names.length) return 'the same name was specified more than once';
  return names.map(nameProblem).find((problem) => problem !== undefined);
}
